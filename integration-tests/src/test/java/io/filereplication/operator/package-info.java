/**
 * A seeded campaign of everything that an operator can do to real nodes, right or wrong.
 *
 * <p>{@link io.filereplication.operator.Campaign} runs one seed, in rounds. In each round, an operator executes the
 * steps that {@code Plan} drew, while each node's {@code Workload} and {@code S3Client} write and read. Then the faults
 * end, and a repair does what the status says. Finally {@code ManifestCheck} and {@code LinearizabilityCheck} examine
 * the {@code Ledger}. {@code Promise} decides which checks apply.
 *
 * <p>With an odd seed, {@code Machines} first gives the cluster a past. {@code Replacements} has the steps that demand
 * an outcome at once.
 *
 * <p>The last rounds of a seed have one fault of {@code Stalls} each, such as a disk that hangs.
 *
 * <p>The clients, the ledger and the checks are the same for both shapes of a {@code Cluster}:
 *
 * <pre>
 *   shape      cluster    each run of a node    steps              repair
 *   NODES      Machines   InProcessNode         Operator           Repair
 *   EMBEDDED   Servers    ApplicationProcess    EmbeddedOperator   RunbookProcedures
 * </pre>
 *
 * <p>The seed fixes the steps, but not the timing of the nodes. A seed that found a fault may need several runs to find
 * it again.
 */
package io.filereplication.operator;
