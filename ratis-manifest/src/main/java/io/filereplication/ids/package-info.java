/**
 * Converts between the ids of Ratis and those of the core, which does not use Ratis.
 *
 * <p><b>Place in the flow:</b> below every other package of this module.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.ids;
