package io.filereplication.plugin;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.InstanceOfAssertFactories.STRING;

import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.ReplicationFilter;
import io.filereplication.fetch.FetchConfig;
import io.filereplication.pull.PullTimings;
import io.filereplication.pull.PullerConfig;
import io.filereplication.serve.ServeConfig;
import io.filereplication.store.Store;
import io.filereplication.trash.TrashLimits;
import io.filereplication.write.WriterSettings;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.UUID;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.SizeInBytes;
import org.apache.ratis.util.TimeDuration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Errors about settings that are out of range or contradict each other name the key and the value. */
class ReplicationSettingsTest {
    private static final NodeId SELF = NodeId.of("n1");

    private static ReplicationSettings read(RaftProperties properties) {
        return ReplicationSettings.read(SELF, properties, Long.MAX_VALUE, line -> {});
    }

    @ParameterizedTest
    @CsvSource({"in, 100Mb", "out, 1 Gb", "in.per-peer, 800Kb", "out.per-peer, 100Mib"})
    void aBandwidthThatCouldMeanBitsIsRejected(String name, String value) {
        String key = FileReplicationConfigKeys.Bandwidth.PREFIX + "." + name;
        RaftProperties properties = new RaftProperties();
        properties.set(key, value);

        assertThatThrownBy(() -> read(properties))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContainingAll(key, value, "bits");
        for (String inBytes : List.of("100MB", "100mb", "100MiB")) {
            properties.set(key, inBytes);
            var _ = read(properties);
        }
    }

    /** The simulation and the other tests of the core run with the core's own defaults. */
    @Test
    void theDefaultsOfTheCoreAreThoseOfTheKeys() {
        ReplicationSettings settings = read(new RaftProperties());

        assertThat(settings.pull().of(new GroupId(new UUID(1, 2)), ReplicationFilter.ALL, PullTimings.NONE))
                .usingRecursiveComparison()
                .ignoringFields("group")
                .isEqualTo(PullerConfig.defaults().selfNodeId(SELF).build());
        assertThat(settings.fetch()).isEqualTo(FetchConfig.defaults());
        assertThat(settings.serve()).isEqualTo(ServeConfig.defaults());
        assertThat(settings.incoming()).isEqualTo(settings.outgoing());
        assertThat(settings.incoming().node()).isEqualTo(OptionalLong.empty());
        assertThat(settings.writer().maxEntryBytes()).isEqualTo(WriterSettings.MAX_ENTRY_BYTES);
        assertThat(settings.maxPuts()).isEqualTo(Store.MAX_PUTS);
        assertThat(settings.trash()).isEqualTo(TrashLimits.DEFAULT);
    }

    @ParameterizedTest
    @CsvSource({", , 2, 8", "4, , 4, 8", ", 24, 2, 24"})
    void littleMemoryReducesOnlyTheSettingsThatAreNotSet(
            String setWorkers, String setTransfers, int workers, int transfers) {
        RaftProperties properties = new RaftProperties();
        if (setWorkers != null) {
            properties.set(FileReplicationConfigKeys.Pull.WORKERS_KEY, setWorkers);
        }
        if (setTransfers != null) {
            properties.set(FileReplicationConfigKeys.Serve.TRANSFERS_KEY, setTransfers);
        }
        List<String> lines = new ArrayList<>();

        ReplicationSettings settings = ReplicationSettings.read(SELF, properties, 128L << 20, lines::add);

        PullerConfig pull = settings.pull().of(new GroupId(new UUID(1, 2)), ReplicationFilter.ALL, PullTimings.NONE);
        assertThat(pull.workers()).isEqualTo(workers);
        assertThat(settings.serve()).isEqualTo(ServeConfig.of(transfers));
        assertThat(lines)
                .singleElement(STRING)
                .contains("128 MiB of direct memory", workers + " pull workers, " + transfers + " transfers");
    }

    @ParameterizedTest
    @CsvSource({
        "file.replication.bandwidth.in.per-peer, 2000000, file.replication.bandwidth.in, 1000000",
        "file.replication.bandwidth.out.per-peer, 2000000, file.replication.bandwidth.out, 1000000",
        "file.replication.fetch.connect.timeout, 20s, file.replication.fetch.response.timeout, 19s",
        "file.replication.fetch.response.timeout, 2min, file.replication.fetch.progress.timeout, 90s",
        "file.replication.bandwidth.in, 100000, file.replication.fetch.progress.timeout, 10",
    })
    void rejectsValuesThatContradictEachOtherAndNamesBoth(String key, String value, String otherKey, String other) {
        RaftProperties properties = new RaftProperties();
        properties.set(key, value);
        properties.set(otherKey, other);

        assertThatIllegalArgumentException()
                .isThrownBy(() -> read(properties))
                .withMessageContaining(key + " is " + value)
                .withMessageContaining(otherKey)
                .withMessageContaining(other);
    }

    @Test
    void aSiteIsAShortName() {
        RaftProperties properties = new RaftProperties();
        properties.set("file.replication.site", " " + "x".repeat(64) + " ");
        assertThat(read(properties).site()).isEqualTo("x".repeat(64));

        for (String site : List.of("x".repeat(65), "west # comment", "\"west\"")) {
            properties.set("file.replication.site", site);
            assertThatIllegalArgumentException()
                    .isThrownBy(() -> read(properties))
                    .withMessageContaining("file.replication.site is '" + site + "'");
        }
    }

    @ParameterizedTest
    @CsvSource({
        "file.replication.put.limit, 0",
        "file.replication.bandwidth.in, 0",
        "file.replication.bandwidth.in.per-peer, 0",
        "file.replication.bandwidth.out, 0",
        "file.replication.bandwidth.out.per-peer, 0",
        "raft.server.log.appender.buffer.byte-limit, 1000",
        "raft.server.log.queue.byte-limit, 1000",
    })
    void rejectsValuesThatLetNothingThrough(String key, String value) {
        RaftProperties properties = new RaftProperties();
        properties.set(key, value);

        assertThatIllegalArgumentException()
                .isThrownBy(() -> read(properties))
                .withMessageContaining(key + " is " + value);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "file.replication.bandwidth.in",
                "file.replication.bandwidth.in.per-peer",
                "file.replication.bandwidth.out",
                "file.replication.bandwidth.out.per-peer",
            })
    void theLowestBandwidthLetsAChunkThroughBeforeAFetchFails(String key) {
        RaftProperties properties = new RaftProperties();
        properties.set(key, "17476");
        assertThatIllegalArgumentException()
                .isThrownBy(() -> read(properties))
                .withMessageContaining(key + " is 17476")
                .withMessageContaining("60 s: set it to at least 17477");

        properties.set(key, "17477");
        var _ = read(properties);
    }

    @ParameterizedTest
    @CsvSource({
        "1, 1, 10, 0.01, 100, 2000, 3000, 3000",
        "1048576, 1000, 30000, 1, 30000, 600000, 120000, 3600000",
    })
    void thePullerAndTheFetcherGetEachValueOfTheStatedRanges(
            int queue,
            int attempts,
            long backoff,
            double highWater,
            long connect,
            long response,
            long idle,
            long progress) {
        RaftProperties properties = new RaftProperties();
        properties.setInt("file.replication.pull.queue.size", queue);
        properties.setInt("file.replication.pull.attempts", attempts);
        properties.set("file.replication.pull.initial.backoff", backoff + "ms");
        properties.setDouble("file.replication.catch-up.high-water", highWater);
        properties.set("file.replication.fetch.connect.timeout", connect + "ms");
        properties.set("file.replication.fetch.response.timeout", response + "ms");
        properties.set("file.replication.fetch.progress.timeout", progress + "ms");

        ReplicationSettings settings = read(properties);

        PullerConfig pull = settings.pull().of(new GroupId(new UUID(1, 2)), ReplicationFilter.ALL, PullTimings.NONE);
        assertThat(pull.queueSize()).isEqualTo(queue);
        assertThat(pull.waitingSize()).isEqualTo(queue == 1 ? 16 : 1 << 20);
        assertThat(pull.attempts()).isEqualTo(attempts);
        assertThat(pull.initialBackoff()).hasMillis(backoff);
        assertThat(pull.catchUpHighWater()).isEqualTo(highWater);
        assertThat(pull.progressTimeout()).hasMillis(progress);
        assertThat(settings.fetch().connectTimeout()).hasMillis(connect);
        assertThat(settings.fetch().acknowledgementTimeout()).hasMillis(response);
        assertThat(settings.fetch().silenceLimit()).hasMillis(idle);
        assertThat(settings.fetch().progressTimeout()).hasMillis(progress);
    }

    @Test
    void aTimeoutCanBeShortenedWithoutThoseThatItIncludes() {
        RaftProperties properties = new RaftProperties();
        properties.set("file.replication.fetch.progress.timeout", "5s");

        assertThat(read(properties).fetch().progressTimeout()).hasSeconds(5);
    }

    @ParameterizedTest
    @CsvSource({
        "50GiB, 51200",
        "50.0 GiB, 51200",
        "50gib, 51200",
        "50Gi, 51200",
        "50GB, 51200",
        "50g, 51200",
        "1.25GiB, 1280",
        "1048576 B, 1"
    })
    void aSizeIsReadAsItIsPrinted(String text, long mebibytes) {
        RaftProperties properties = new RaftProperties();
        properties.set("file.replication.trash.size", text);

        assertThat(FileReplicationConfigKeys.Trash.size(properties, line -> {})).hasValue(mebibytes << 20);
    }

    @Test
    void aDurationWithoutAUnitKeepsItsMeaningWithOneWarning() {
        RaftProperties properties = new RaftProperties();
        properties.set("file.replication.trash.time", "0");
        properties.set("file.replication.scrub.interval", "1day");
        properties.set("file.replication.fetch.progress.timeout", "90");
        ByteArrayOutputStream log = new ByteArrayOutputStream();
        PrintStream standardError = System.err;
        System.setErr(new PrintStream(log, true, UTF_8));
        try {
            assertThat(read(properties).fetch().progressTimeout()).hasSeconds(90);
        } finally {
            System.setErr(standardError);
        }

        assertThat(log.toString(UTF_8))
                .containsOnlyOnce("has no unit")
                .contains("progress.timeout has no unit, so it means 90s");
    }

    @Test
    void logEntriesFitIntoWhatTheServerTakes() {
        RaftProperties properties = new RaftProperties();
        RaftServerConfigKeys.Log.Appender.setBufferByteLimit(properties, SizeInBytes.valueOf("256KB"));

        assertThat(read(properties).writer().maxEntryBytes()).isBetween(128 << 10, 256 << 10);
    }

    @ParameterizedTest
    @MethodSource("keys")
    void onlyASettingThatDiffersFromItsDefaultIsLogged(String key, String value) {
        RaftProperties properties = new RaftProperties();
        List<String> unset = new ArrayList<>();
        List<String> set = new ArrayList<>();

        var unused = ReplicationSettings.read(SELF, properties, Long.MAX_VALUE, unset::add);
        properties.set(key, value);
        unused = ReplicationSettings.read(SELF, properties, Long.MAX_VALUE, set::add);

        assertThat(unset).isEmpty();
        assertThat(set).singleElement(STRING).startsWith(key + " = " + value).endsWith("(custom)");
    }

    /** All keys, each with an allowed value that is not the default. */
    static List<Arguments> keys() throws ReflectiveOperationException {
        List<Arguments> keys = new ArrayList<>();
        for (FileReplicationConfigKeysTest.Setting setting : FileReplicationConfigKeysTest.settings()) {
            String other = switch (setting.value("_DEFAULT")) {
                case Boolean yes -> Boolean.toString(!yes);
                case Integer number -> Integer.toString(number - 1);
                case Double share -> Double.toString(share / 2);
                case TimeDuration time ->
                    time.add(time.isNonPositive() ? 1 : -1, time.getUnit()).toString();
                case null, default -> "77MB";
            };
            keys.add(Arguments.of(setting.value("_KEY"), other));
        }
        return keys;
    }

    @ParameterizedTest
    @CsvSource({
        "file.replication.pull.workers, many",
        "file.replication.pull.workers, 0",
        "file.replication.pull.workers, 5000",
        "file.replication.pull.unavailable.blocks.readiness, yes",
        "file.replication.pull.queue.size, 0",
        "file.replication.pull.queue.size, 1048577",
        "file.replication.pull.attempts, 0",
        "file.replication.pull.attempts, 1001",
        "file.replication.pull.initial.backoff, 9ms",
        "file.replication.pull.initial.backoff, 31s",
        "file.replication.fetch.connect.timeout, 99ms",
        "file.replication.fetch.response.timeout, 1999ms",
        "file.replication.fetch.progress.timeout, 2999ms",
        "file.replication.fetch.progress.timeout, 61min",
        "file.replication.catch-up.high-water, 0",
        "file.replication.catch-up.high-water, 80",
        "file.replication.catch-up.high-water, 80%",
        "file.replication.catch-up.high-water, NaN",
        "file.replication.scrub.interval, 0s",
        "file.replication.scrub.interval, 3651day",
        "file.replication.catch-up.interval, 0s",
        "file.replication.scrub.rate, fast",
        "file.replication.scrub.rate, 0",
        "file.replication.trash.time, long",
        "file.replication.trash.time, -1h",
        "file.replication.trash.size, 10%",
        "file.replication.trash.size, ''",
        "file.replication.trash.size, B",
        "file.replication.trash.size, '1,5GiB'",
        "file.replication.trash.size, 1.500GB",
        "file.replication.trash.size, 8EiB",
        "file.replication.trash.size, 10",
        "file.replication.trash.size, -1GB",
        "file.replication.serve.transfers, 0",
        "file.replication.serve.transfers, 1025",
        "file.replication.bandwidth.in, much",
    })
    void aValueThatIsRejectedIsRejectedByTheNameOfItsSetting(String key, String value) {
        RaftProperties properties = new RaftProperties();
        properties.set(key, value);

        assertThatIllegalArgumentException().isThrownBy(() -> read(properties)).withMessageStartingWith(key + " is ");
    }
}
