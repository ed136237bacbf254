/**
 * A seeded campaign with a program that creates, moves and deletes its Raft groups, and has not read our manual.
 * {@code GroupPlan} derives the steps from a seed, {@code Program} takes them, and {@code GroupChecks} checks the
 * result.
 */
package io.filereplication.groups;
