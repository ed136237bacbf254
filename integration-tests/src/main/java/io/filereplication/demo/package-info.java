/**
 * Programs that run clusters with the command-line jar. In the demo, DuckDB reads files while they are merged. In the
 * losses campaign, the origin of each new file dies at once.
 */
@NullMarked
package io.filereplication.demo;

import org.jspecify.annotations.NullMarked;
