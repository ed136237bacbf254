/**
 * Changes the manifest: {@code change}, {@code register}, {@code cp}, {@code mv}, {@code rm} and {@code trash}.
 *
 * <p>A command collects each {@link io.filereplication.cli.change.ChangeStep} in
 * {@link io.filereplication.cli.change.ChangeSplitter}, and {@link io.filereplication.cli.change.Commit} sends them to
 * the node.
 */
@org.jspecify.annotations.NullMarked
package io.filereplication.cli.change;
