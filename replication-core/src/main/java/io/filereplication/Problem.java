package io.filereplication;

import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * A reason why a node or its group does not work normally. Programs decide by the code and the facts, and people read
 * the sentence, whose words can change with every version. Use this type in your own code. {@code RaftHealth.Problem}
 * only wraps it for a liveness probe.
 *
 * <pre>{@code
 * Code.DISK_FULL.problem("3 missing files do not fit on this disk: free some space").with("files", 3)
 * }</pre>
 *
 * @param facts values by name. "Problem codes" in docs/runbook.md has the names for each code
 * @param sentence the cause and the way out, without a full stop
 */
public record Problem(Code code, Map<String, String> facts, String sentence) {
    /**
     * The kinds of problems, each with its section of the runbook. "Problem codes" in docs/runbook.md explains them.
     * Names never change. Later versions may add codes, so a {@code switch} needs a default case.
     */
    public enum Code {
        NO_LEADER("there-is-no-leader"),
        WRITES_FAIL("writes-fail"),
        MEMBER_SILENT("a-member-does-not-respond"),
        PORT_BLOCKED("a-firewall-blocks-a-port"),
        MEMBER_BEHIND("a-member-is-behind"),
        CATCHING_UP("a-member-is-behind"),
        PULLING_PAUSED("a-member-is-behind"),
        DISK_FULL("the-disk-is-full"),
        DISK_FAILS("a-disk-hangs-or-fails"),
        ROOT_REPLACED("the-storage-root-was-replaced"),
        PATH_BLOCKED("a-path-is-blocked"),
        DELETE_BLOCKED("a-path-is-blocked"),
        HISTORY_MISMATCH("the-files-belong-to-another-history"),
        FILES_DISPLACED("the-files-belong-to-another-history"),
        SPLIT_BRAIN("split-brain-a-group-was-bootstrapped-twice"),
        LOGS_DIVERGED("logs-have-diverged"),
        LOG_ROLLED_BACK("a-raft-directory-is-damaged"),
        LOG_DAMAGED("a-raft-directory-is-damaged"),
        LOG_LOST("replace-a-node-that-lost-its-raft-directory"),
        LOG_UNWRITABLE("a-node-exits-by-itself"),
        RAFT_STOPPED("a-node-exits-by-itself"),
        WORKER_STOPPED("a-node-exits-by-itself"),
        AWAITING_GROUP("a-node-waits-for-its-group"),
        AWAITING_LEADER("a-node-waits-for-its-group"),
        JOINING("a-node-waits-for-its-group"),
        MEMBER_TOO_OLD("a-node-needs-a-newer-build"),
        NOT_A_MEMBER("a-first-start-ends-with-exit-code-2"),
        NEVER_ADDED("the-settings-list-nodes-that-are-not-members"),
        REMOVED("remove-a-node-permanently"),
        COPIES_MISSING("remove-a-node-permanently"),
        MEMBERS_DIFFER("the-file-group-has-different-members"),
        LISTENER_ALONE("listeners"),
        ROLE_DIFFERS("listeners"),
        DUPLICATE_ID("two-processes-use-one-node-id"),
        BUILD_TOO_OLD("a-node-needs-a-newer-build"),
        SNAPSHOT_TRANSFER_DIFFERS("the-leader-transfers-snapshots-differently"),
        WORKAROUND_OFF("a-workaround-for-ratis-is-off"),
        S3_KEYS_REJECTED("the-file-of-s3-keys-is-rejected"),
        RECOVERY_INTERRUPTED("recover-from-the-permanent-loss-of-the-quorum"),
        FILE_GROUP_REMOVED("the-file-group-was-removed"),
        VIEWS_STALLED("followed-views-do-not-advance"),
        CALLBACKS_STALLED("callbacks-get-no-thread"),
        WRITER_FAILS("the-writer-keeps-failing"),
        APPLICATION_GROUP_CLOSED("ratis-has-closed-the-group-of-the-application"),
        EARLIER_FILES("a-server-has-files-of-an-earlier-group"),
        ENTRIES_BLOCKED("a-member-gets-no-log-entries"),
        /** The problem is the application's own, or has a code that this build does not know. */
        UNKNOWN("problem-codes");

        private final String section;

        Code(String section) {
            this.section = section;
        }

        /** The anchor of the section in docs/runbook.md, which a stand-alone node serves as {@code /runbook}. */
        public String section() {
            return section;
        }

        /** The name in JSON, in logs and between nodes, such as {@code disk_full}. */
        public String id() {
            return name().toLowerCase(Locale.ROOT);
        }

        /** Returns a problem with this code and without facts. */
        public Problem problem(String sentence) {
            return new Problem(this, Map.of(), sentence);
        }
    }

    public Problem {
        Objects.requireNonNull(code, "code");
        Objects.requireNonNull(sentence, "sentence");
        facts = Collections.unmodifiableMap(new TreeMap<>(Map.copyOf(facts)));
    }

    /** Returns a copy with one more fact. The elements of a collection are separated by commas. */
    public Problem with(String name, Object value) {
        Collection<?> values = value instanceof Collection<?> many ? many : List.of(value);
        Map<String, String> more = new TreeMap<>(facts);
        more.put(name, values.stream().map(String::valueOf).collect(Collectors.joining(",")));
        return new Problem(code, more, sentence);
    }

    /** The sentence, and then the code in brackets unless it is unknown. */
    @Override
    public String toString() {
        return code == Code.UNKNOWN ? sentence : sentence + " [" + code.id() + "]";
    }
}
