/**
 * The entry points for embedders: {@code FileReplicationPlugin} adds file groups to an existing Ratis server, and
 * {@code FileReplicationNode} is a complete node. This package also reads the settings, and starts and closes the parts
 * of each group.
 *
 * <p>{@code SharedParts} exist once for each server. {@code GroupTable} opens a {@code GroupParts} for each group,
 * which consists of the layers {@code GroupRaft}, {@code GroupFiles} and {@code GroupStatus}. The simulation uses
 * {@code GroupFiles} too, so that class is in the package {@code client}.
 *
 * <p><b>Invariant:</b> all settings are checked before anything starts, and a failed start leaves nothing running.
 */
@org.jspecify.annotations.NullMarked
package io.filereplication.plugin;
