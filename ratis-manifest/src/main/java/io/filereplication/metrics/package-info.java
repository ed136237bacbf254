/**
 * The metrics of a group on one node, for operators.
 *
 * <p><b>Place in the flow:</b> beside the replication. {@code plugin} provides a
 * {@link io.filereplication.metrics.Reading} of the statistics of all components on demand.
 * {@link io.filereplication.metrics.Catalogue} lists the metrics, with their meaning and when they matter.
 * {@link io.filereplication.metrics.GroupMetrics} registers them with Ratis's metrics, and so with JMX.
 * {@link io.filereplication.metrics.NodeMetrics} has all groups of a server.
 * {@link io.filereplication.metrics.PrometheusText} writes them for Prometheus, and
 * {@link io.filereplication.metrics.MicrometerExport} registers them with Micrometer.
 *
 * <p><b>Invariant:</b> a metric has the same name everywhere, and every counter in the code is a metric. This package
 * does not count anything that another component already counts. Nothing blocks on a metric: a reading is cached for
 * half a second, however many callers read it.
 *
 * <p><b>Neighbours:</b> reads {@code pull}, {@code serve} and {@code manifest}. {@code plugin} creates it, and
 * {@code node} shows it.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.metrics;
