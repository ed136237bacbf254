/**
 * The API for applications that put and read files ({@link io.filereplication.FileReplication}), and the values that
 * all packages use: a file ({@link io.filereplication.FileEntry}), one version of its content
 * ({@link io.filereplication.FileVersion}), and a node's view of the manifest
 * ({@link io.filereplication.ManifestView}).
 *
 * <p><b>Place in the flow:</b> the entry point. Every other package depends on this one; this one depends on none of
 * them.
 *
 * <p>{@code FileReplication} and {@code FileChange} are interfaces that do not know Ratis. So a program's tests can
 * replace them, and only its start code depends on Ratis.
 *
 * <p><b>Invariant:</b> values are validated when they are constructed. No other code checks a path, a digest or a limit
 * again.
 */
@org.jspecify.annotations.NullMarked
package io.filereplication;
