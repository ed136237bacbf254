/**
 * Fuzz tests. Each target checks its own rules for any input. {@code CorpusTest} runs the committed inputs and small
 * changes of them in every build. With the Maven profile {@code fuzz}, Jazzer searches for new inputs.
 */
package io.filereplication.fuzz;
