/**
 * The HTTP endpoint of a stand-alone node: health, readiness, metrics, the status page and the runbook.
 *
 * <p><b>Invariant:</b> the endpoint only reads, and does not delay replication.
 */
@org.jspecify.annotations.NullMarked
package io.filereplication.node.http;
