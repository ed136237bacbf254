/**
 * Fakes for tests of fetching and serving on one thread: a scheduler with a simulated clock, a manifest, files and a
 * network.
 */
@NullMarked
package io.filereplication.loopback;

import org.jspecify.annotations.NullMarked;
