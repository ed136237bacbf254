/**
 * The server side of the wire protocol: authenticates and authorizes requests, limits concurrent transfers, and sends
 * the requested ranges of files. {@code InlineFiles} sends small new files inside the hold requests of {@code fetch},
 * under the same limits.
 *
 * <p><b>Place in the flow:</b> between a peer's request, which an adapter delivers, and the local files.
 *
 * <p><b>Invariant:</b> an unauthenticated sender gets the uniform rejection and learns nothing.
 */
@io.filereplication.Internal(except = {ServeStats.class, PeerServeStats.class})
@org.jspecify.annotations.NullMarked
package io.filereplication.serve;
