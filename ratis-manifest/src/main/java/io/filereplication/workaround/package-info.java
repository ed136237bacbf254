/**
 * Workarounds for bugs of Ratis. Each class describes the bug that it corrects, and can go when Ratis has a fix.
 * docs/internals/ratis.md lists all workarounds, also those in other packages.
 *
 * <p><b>Place in the flow:</b> between the gRPC server and Ratis, and around its log. This package does not know the
 * manifest.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.workaround;
