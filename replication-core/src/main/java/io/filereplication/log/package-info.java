/**
 * Logging for the parts of a group, and the text of failures ({@link io.filereplication.log.Reasons}).
 *
 * <p><b>Place in the flow:</b> beside it. Every part that works for one group on one node has a
 * {@link io.filereplication.log.NodeLog}.
 *
 * <p><b>Invariant:</b> each line at INFO and above begins with its node and group, and a lasting failure does not fill the log.
 * Normal events of single files are logged at DEBUG, without this package.
 *
 * <p><b>Neighbours:</b> uses {@code time}. Used by {@code store}, {@code fetch}, {@code serve}, {@code pull} and the module
 * above.
 */
@NullMarked
package io.filereplication.log;

import org.jspecify.annotations.NullMarked;
