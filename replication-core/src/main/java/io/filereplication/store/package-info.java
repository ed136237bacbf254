/**
 * This node's disk: the published files, the kept files, and the switches between the two.
 *
 * <p><b>Place in the flow:</b> {@code pull} stores received files here, {@code serve} opens them for peers, and the
 * client keeps the files that it registers. Read {@link io.filereplication.store.Store} first, then
 * {@link io.filereplication.store.Switch}.
 *
 * <p><b>Invariant:</b> a published path has a complete file that was registered when the path got it, or no file. Bytes
 * are durable before their name is, and kept before anything is proposed. Only {@code Switch} changes published names.
 * A claimed name in {@code kept/} never moves ({@code KeptFiles}), and only the log says what goes to the trash
 * ({@code TrashClaims}). {@code Collector} removes kept files that are no longer needed, and {@code FreeSpace} decides
 * which files are deleted when the disk is full.
 */
@io.filereplication.Internal(except = LocalFiles.Surplus.class)
@org.jspecify.annotations.NullMarked
package io.filereplication.store;
