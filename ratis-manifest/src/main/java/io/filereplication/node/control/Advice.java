package io.filereplication.node.control;

import io.filereplication.Problem;
import io.filereplication.log.ProblemException;
import io.filereplication.log.Reasons;

/** Adds the commands of {@code fr} to the library's problems, whose sentences name the way out in the terms of the API. */
public final class Advice {
    private Advice() {}

    /** Returns the problem with the commands at the end of its sentence. */
    public static Problem added(Problem problem) {
        return new Problem(problem.code(), problem.facts(), problem.sentence() + of(problem));
    }

    /** Returns the message of the failure, with the commands if a problem is among its causes. */
    public static String message(Throwable failure) {
        for (Throwable cause : Reasons.causes(failure)) {
            if (cause instanceof ProblemException known) {
                return Reasons.of(failure) + of(known.problem());
            }
        }
        return Reasons.of(failure);
    }

    private static String of(Problem problem) {
        String remove = "'member remove " + problem.facts().getOrDefault("node", "ID") + "'";
        String newId = "start this node with --join and without an id, and it replaces its old id by itself, or run "
                + remove + " on a member";
        String commands = switch (problem.code()) {
            case DISK_FULL ->
                "'rm' deletes files, and 'trash empty' frees their space, unless old views or backups on this disk have them";
            case DELETE_BLOCKED -> "'catch-up' starts a scan";
            case HISTORY_MISMATCH -> "'verify --accept' accepts the manifest";
            case ROOT_REPLACED -> "'verify --accept' accepts it";
            case FILES_DISPLACED ->
                "'restore --list' on this node shows them, and 'restore --replace PATH' brings one back";
            case SPLIT_BRAIN, LOGS_DIVERGED, NOT_A_MEMBER, NEVER_ADDED, REMOVED, MEMBER_TOO_OLD ->
                "setJoining is the option --join, and 'member add' on a member adds a node";
            case LISTENER_ALONE ->
                "setJoining is the option --join, and 'member add --listener' on a member adds a listener";
            case ROLE_DIFFERS ->
                "node.role is the role of a node, " + remove
                        + " removes it, --join lets it join, and 'member add --listener' adds a listener";
            case LOG_LOST -> newId;
            case LOG_DAMAGED -> newId + "; 'member recover' recovers it";
            case LOG_ROLLED_BACK, AWAITING_LEADER -> "'member recover' recovers a member after the loss of the quorum";
            case RECOVERY_INTERRUPTED -> "repeat the command with --force";
            case COPIES_MISSING -> "--wait allows more time, and --force forces the change";
            default -> "";
        };
        return commands.isEmpty() ? "" : ". With fr: " + commands;
    }
}
