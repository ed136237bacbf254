/**
 * The Ratis server that hosts the plugin: reads its settings, exchanges its addresses with other servers, and checks
 * both, as well as its version and its directories. Each error names the value and the way out.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.setup;
