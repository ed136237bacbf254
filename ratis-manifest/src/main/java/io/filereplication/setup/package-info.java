/** Checks the settings, the addresses and the directories of a Ratis server. Each error names the value and the way out. */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.setup;
