/**
 * The local file system: the {@link io.filereplication.disk.Disk} interface and its implementation, the layout below a
 * storage root, space reservations, background fsyncs, and hashing.
 *
 * <p><b>Place in the flow:</b> below {@code store} and {@code snapshot}, which decide which files exist. This package
 * does not know the manifest.
 *
 * <p><b>Invariant:</b> every access stays below the storage root, and no symbolic link is followed.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.disk;
