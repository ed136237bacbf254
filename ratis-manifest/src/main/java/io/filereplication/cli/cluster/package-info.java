/** Observes and operates a running cluster: {@code status}, {@code verify}, {@code catch-up} and {@code member}. */
@org.jspecify.annotations.NullMarked
package io.filereplication.cli.cluster;
