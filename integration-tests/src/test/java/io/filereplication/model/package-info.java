/**
 * A model-based test for the faults that lie between two features, such as a filter and a copy, or a move and the
 * trash.
 *
 * <p>{@code ModelPlan} draws steps from a seed. Each {@code ModelStep} says what it does to the {@code Model}, and does
 * the same to three real {@code Nodes} through the API, a command or S3. After each step, {@code ModelChecks} waits
 * until the nodes equal the model. {@code ModelIT} shrinks a sequence that fails.
 *
 * <p>One step runs at a time. The package {@code campaign} tests concurrent calls, kills and changes of members.
 */
package io.filereplication.model;
