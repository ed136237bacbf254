/**
 * Diagnostic logging for the components of a group, the formatting of exceptions
 * ({@link io.filereplication.log.Reasons}), and closing that logs its failures ({@link io.filereplication.log.Closer}).
 *
 * <p><b>Place in the flow:</b> cross-cutting. Every component that works for one group on one node has a
 * {@link io.filereplication.log.NodeLog}.
 *
 * <p><b>Invariant:</b> each line at INFO and above begins with its node and group, and a persistent failure does not
 * flood the log. Normal events of single files are logged at DEBUG, without this package.
 *
 * <p><b>Neighbours:</b> uses {@code time}. Used by {@code store}, {@code fetch}, {@code serve}, {@code pull} and the
 * module above.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.log;
