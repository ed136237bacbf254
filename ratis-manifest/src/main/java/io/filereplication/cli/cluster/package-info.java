/** Observes and operates a running cluster: {@code status}, {@code verify}, {@code catch-up} and {@code member}. */
@NullMarked
package io.filereplication.cli.cluster;

import org.jspecify.annotations.NullMarked;
