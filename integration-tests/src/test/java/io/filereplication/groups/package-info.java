/**
 * A seeded campaign with a program that creates, moves and deletes its Raft groups, and has not read our manual.
 * {@code Plan} derives the steps from a seed, {@code Program} takes them, and {@code Rules} checks the result.
 */
package io.filereplication.groups;
