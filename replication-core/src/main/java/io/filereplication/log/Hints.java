package io.filereplication.log;

import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The phrases with which the library's messages name a way out in the terms of the API. For an operator, the class
 * {@code Advice} replaces each with a command of {@code fr}.
 *
 * <p>Members send their messages to each other. If you reword a phrase, {@code Advice} must still replace the old one.
 */
public final class Hints {
    public static final String JOIN = "(node.join, or setJoining with setPeer)";
    public static final String ADD_MEMBER = "(changeMembers().add)";
    public static final String REMOVE_MEMBER = "(changeMembers().remove)";
    public static final String FORCE_REMOVAL = "(changeMembers().force().remove)";
    public static final String FORCE = "(changeMembers().force())";
    public static final String MORE_TIME = "(a longer timeout)";
    public static final String CHANGE_MEMBERS = "(changeMembers)";
    public static final String RECOVER_MEMBER = "recover a member that has its log";
    public static final String CATCH_UP = "(runCatchUp)";
    public static final String ACCEPT_MANIFEST = "acceptManifestAsync";

    private Hints() {}

    /** Returns a command for a sentence. It has double quotes around it, because its words may have single ones. */
    public static String command(String... words) {
        return '"' + forShell(words) + '"';
    }

    /** Joins the words of a command, and quotes them if necessary, so that a user can paste them into a shell. */
    public static String forShell(String... words) {
        return Stream.of(words)
                .map(word -> word.matches("[\\w./:+-]+") ? word : "'" + word.replace("'", "'\\''") + "'")
                .collect(Collectors.joining(" "));
    }
}
