/**
 * The command line: one jar that runs a node and operates it.
 *
 * <p><b>Place in the flow:</b> above everything else. This package has the entry points, and each package below it has
 * the commands of one feature. None of them is in the ordinary jar for embedders, so their public classes are not API.
 *
 * <p><b>Invariant:</b> every command ends with an {@link io.filereplication.node.control.ExitCode}. A failed command
 * prints one sentence that names the way out. Standard output contains only results.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.cli;
