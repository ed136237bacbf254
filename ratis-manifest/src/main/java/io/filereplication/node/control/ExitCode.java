package io.filereplication.node.control;

import org.jspecify.annotations.Nullable;

/** The exit codes of commands. Numbers are never reused. */
public enum ExitCode {
    OK(0, "done"),
    FAILED(1, "the command failed; the message says why"),
    USAGE(2, "the command line or a setting is wrong; nothing was done"),
    NOT_FOUND(
            3,
            "a file is not registered, or cannot be restored; the rest may have been done, unless the message says otherwise"),
    NOT_HERE(4, "the file is registered, but its bytes are not on this node"),
    REFUSED(5, "the change was rejected: it conflicts, or too few members can hold the files; nothing was done"),
    UNKNOWN(6, "the cluster or the node did not answer: the change may have been made, or may still happen"),
    NO_NODE(7, "no node answers at the control socket, or the node stopped; nothing was changed"),
    NOT_WELL(8, "a node has a problem or is not caught up, files stay damaged or missing, or a trash was not emptied"),
    TIMED_OUT(9, "the command timed out; the node may still finish the work");

    private final int number;
    private final String meaning;

    ExitCode(int number, String meaning) {
        this.number = number;
        this.meaning = meaning;
    }

    public int number() {
        return number;
    }

    /** The description in the help and in the documents. */
    public String meaning() {
        return meaning;
    }

    /** Returns a failure with this code. {@code sentence} includes the way out. */
    public CommandFailure because(String sentence) {
        return because(sentence, null);
    }

    public CommandFailure because(String sentence, @Nullable Throwable cause) {
        return new CommandFailure(this, sentence, cause, "");
    }

    /** Returns the code with this number, or {@link #FAILED} for an unknown one from another build. */
    public static ExitCode of(int number) {
        for (ExitCode code : values()) {
            if (code.number == number) {
                return code;
            }
        }
        return FAILED;
    }
}
