package io.filereplication.operator;

import io.filereplication.cluster.Member;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.UUID;

/**
 * The part of the campaign that depends on its shape: the machines, and the way in which they are operated. Only the
 * campaign's thread uses it.
 */
interface Cluster extends AutoCloseable {
    /** Starts the first members, and waits until they work. The cluster may get a past first. */
    void bootstrap(Random random, Duration bound) throws IOException, InterruptedException;

    /** The running nodes without listeners. Between two rounds, these are the voters. */
    List<NodeProcess> processes();

    /** The machine on which a node runs. */
    Member machineOf(NodeProcess node);

    /** Draws the steps of a round. The first round has the number 1. */
    List<Step> plan(int round, Random random);

    /** Returns the operator of a round that begins with this history. */
    Round begin(Promise promise, UUID history);

    /** Returns true if this node still exists, and its disk was not damaged in the round. */
    boolean hasItsDisk(String id, Promise promise);

    /** The state of each machine, for the report of a failure. */
    List<String> describe();

    @Override
    void close();

    /** The operator of one round, who tells the {@link Promise} what each step costs. */
    interface Round {
        /** Returns what happened, for people. */
        String execute(Step step) throws IOException, InterruptedException;

        /**
         * Ends the faults, and does what the status says until exactly the members run, accept puts and have their
         * files.
         */
        void repair(Duration bound) throws IOException, InterruptedException;
    }
}
