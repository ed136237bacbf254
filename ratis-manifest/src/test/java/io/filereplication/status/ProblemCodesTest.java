package io.filereplication.status;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Problem.Code;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/**
 * No code is silent: each one is in a node's own status and has an alert, unless it is named here. The way from the
 * status to the log and the metric has its tests in {@link LoggedProblemsTest} and {@code ProblemListTest}.
 */
final class ProblemCodesTest {
    private static final Path SOURCES = Path.of("src/main/java/io/filereplication");
    private static final Path ALERTS = Path.of("../docs/deploy/alerts.yml");

    /** The classes whose problems reach {@link LocalStatus#problems}. */
    private static final List<String> STATUS_SOURCES = List.of(
            "beside/Summary",
            "failover/Watchdog",
            "manifest/StoppedBefore",
            "membership/Bootstrap",
            "membership/LogIdentity",
            "membership/LogState",
            "membership/MembershipReport",
            "membership/OldMembers",
            "membership/Reachability",
            "plugin/GroupContext",
            "plugin/GroupLifecycle",
            "plugin/HostedGroup",
            "plugin/ReplicatedGroup",
            "plugin/SnapshotReport",
            "s3/S3Endpoint",
            "setup/GroupRemoval",
            "status/DiskProbe",
            "status/LocalStatus",
            "status/NodeHealth",
            "status/RaftHealth",
            "status/Writers",
            "view/ViewFollowers",
            "workaround/InstallSettingMismatch",
            "workaround/PrivateAccess",
            "workaround/StalledAdditionFix");

    private static final Map<Code, String> NOT_IN_OWN_STATUS = Map.of(
            Code.MEMBER_SILENT, "the caller of the status derives it from a missing reply",
            Code.COPIES_MISSING, "it is the reason why a change of members fails",
            Code.RECOVERY_INTERRUPTED, "it is the reason why a start fails");

    private static final Map<Code, String> OTHER_ALERTS = Map.of(
            Code.NO_LEADER, "NoLeader",
            Code.WRITES_FAIL, "WritesStopped",
            Code.WRITER_FAILS, "WritesStopped",
            Code.DISK_FULL, "StorageFull",
            Code.DISK_FAILS, "StorageFull",
            Code.PATH_BLOCKED, "FilesBlocked",
            Code.HISTORY_MISMATCH, "HistoryMismatch",
            Code.FILES_DISPLACED, "HistoryMismatch",
            Code.BUILD_TOO_OLD, "ManifestStopped");

    @Test
    void eachCodeComesFromASourceOfTheStatus() throws IOException {
        StringBuilder sources = new StringBuilder();
        for (String source : STATUS_SOURCES) {
            sources.append(Files.readString(SOURCES.resolve(source + ".java")));
        }
        Set<Code> silent = EnumSet.allOf(Code.class);
        silent.removeAll(NOT_IN_OWN_STATUS.keySet());
        silent.removeIf(code ->
                Pattern.compile("\\bCode\\." + code + "\\b").matcher(sources).find());

        assertThat(silent)
                .as("codes that LocalStatus.problems() cannot return; CONTRIBUTING.md has the steps")
                .isEmpty();
    }

    @Test
    void theGeneralAlertLeavesOutOnlyAPauseAndTheCodesOfOtherAlerts() throws IOException {
        String rules = Files.readString(ALERTS);
        Matcher selector =
                Pattern.compile("file_replication_problems\\{code!~\"(.+?)\"}").matcher(rules);
        assertThat(selector.find()).isTrue();
        List<Code> expected = new ArrayList<>(OTHER_ALERTS.keySet());
        expected.add(Code.PULLING_PAUSED);

        assertThat(Stream.of(Code.values()).filter(code -> code.id().matches(selector.group(1))))
                .containsExactlyInAnyOrderElementsOf(expected);
        assertThat(OTHER_ALERTS.values()).allMatch(alert -> rules.contains("- alert: " + alert + "\n"));
    }
}
