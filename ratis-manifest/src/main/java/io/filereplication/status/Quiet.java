package io.filereplication.status;

/**
 * Decides if a group is <em>quiet</em> on this node: for some rounds, neither this node nor a voter that probes it has
 * seen a change, a failure or a request. A quiet node probes the other voters only once in {@link #PROBE_ROUNDS}.
 *
 * <p>A node with a reason of its own sends {@link ReachReport#REQUEST}, which wakes the other voters, because it needs
 * their view of the links. They send {@link ReachReport#IDLE_REQUEST}, or the voters would keep each other awake.
 *
 * <p>Time is counted in rounds of about a second. Thread-safe. Never blocks.
 */
public final class Quiet {
    private static final int PROBE_ROUNDS = 10;
    private static final int AWAKE_PROBE_ROUNDS = 2;
    private static final int CALM_ROUNDS = 10;
    /** In this time, the other voters wake up, find that a port is silent, and report that. */
    private static final int REFRESH_ROUNDS = 6;

    // The rounds that are left of each state.
    private int activeRounds = CALM_ROUNDS;
    private int awakeRounds = CALM_ROUNDS;
    private int staleRounds;

    /** Records a change, a failure or a request on this node. */
    public synchronized void end() {
        activeRounds = CALM_ROUNDS;
        wake();
    }

    /** Records a probe from a voter that is {@linkplain #isActive active}. */
    public synchronized void wake() {
        awakeRounds = CALM_ROUNDS;
    }

    public synchronized boolean isOn() {
        return awakeRounds == 0;
    }

    /** Returns true if this node has recently had a reason of its own to end the quiet state. */
    public synchronized boolean isActive() {
        return activeRounds > 0;
    }

    /** Call this once in each round. Returns the number of rounds from one probe of a healthy link to the next. */
    public synchronized int countRound() {
        activeRounds = Math.max(0, activeRounds - 1);
        awakeRounds = Math.max(0, awakeRounds - 1);
        staleRounds = isOn() ? REFRESH_ROUNDS : Math.max(0, staleRounds - 1);
        return isOn() ? PROBE_ROUNDS : AWAKE_PROBE_ROUNDS;
    }

    /** Ends the quiet state. Returns false while the voters' reports may still be from that time. */
    public synchronized boolean refresh() {
        end();
        return staleRounds == 0;
    }
}
