package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.SizeInBytes;
import org.apache.ratis.util.TimeDuration;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;

/** Each key has a default, a getter and a setter that match. */
class FileReplicationConfigKeysTest {
    private static final Map<Class<?>, Object> OTHERS = Map.of(
            String.class,
            "eu-west-1a",
            int.class,
            77,
            double.class,
            0.77,
            TimeDuration.class,
            TimeDuration.valueOf(17, TimeUnit.SECONDS),
            SizeInBytes.class,
            SizeInBytes.valueOf("77KB"));

    /** A setting, such as {@code WORKERS} in {@code Pull}. */
    record Setting(Class<?> owner, String constant) {
        Object value(String suffix) throws ReflectiveOperationException {
            return owner.getField(constant + suffix).get(null);
        }

        /** The getter of {@code IN_PER_PEER} is {@code inPerPeer}. */
        Method getter() throws ReflectiveOperationException {
            String[] words = constant.toLowerCase(Locale.ROOT).split("_", -1);
            StringBuilder name = new StringBuilder(words[0]);
            for (int i = 1; i < words.length; i++) {
                name.append(Character.toUpperCase(words[i].charAt(0))).append(words[i].substring(1));
            }
            return owner.getMethod(name.toString(), RaftProperties.class, Consumer.class);
        }

        Method setter() throws ReflectiveOperationException {
            String getter = getter().getName();
            String name = "set" + Character.toUpperCase(getter.charAt(0)) + getter.substring(1);
            return Arrays.stream(owner.getMethods())
                    .filter(method -> method.getName().equals(name))
                    .findFirst()
                    .orElseThrow(() -> new NoSuchMethodException(name));
        }

        @Override
        public String toString() {
            return owner.getSimpleName() + "." + constant;
        }
    }

    static List<Setting> settings() {
        List<Setting> settings = new ArrayList<>();
        Stream.concat(
                        Stream.of(FileReplicationConfigKeys.class),
                        Arrays.stream(FileReplicationConfigKeys.class.getDeclaredClasses()))
                .forEach(owner -> Arrays.stream(owner.getDeclaredFields())
                        .map(Field::getName)
                        .filter(name -> name.endsWith("_KEY"))
                        .forEach(name -> settings.add(new Setting(owner, name.replaceFirst("_KEY$", "")))));
        return settings;
    }

    @Test
    void theRecommendedSettingsKeepOwnValuesAndReportNoIdleFollowerAsSlow() {
        RaftProperties own = new RaftProperties();
        RaftServerConfigKeys.Log.setPurgeGap(own, 7);

        FileReplicationConfigKeys.applyRecommended(own);

        assertThat(RaftServerConfigKeys.Log.purgeGap(own)).isEqualTo(7);
        assertThat(RaftServerConfigKeys.Snapshot.autoTriggerEnabled(own)).isTrue();
        assertThat(RaftServerConfigKeys.Rpc.slownessTimeout(own))
                .isGreaterThan(RaftServerConfigKeys.Rpc.timeoutMax(own));
    }

    @ParameterizedTest
    @CsvSource({"50ms, 100ms, 50, 100", "50ms, , 50, 2000", ", 400ms, 150, 400"})
    void theTimeoutOfTheFirstElectionDoesNotShortenTheOthers(
            @Nullable String min, @Nullable String max, long minMillis, long maxMillis) {
        RaftProperties own = new RaftProperties();
        if (min != null) {
            own.set(RaftServerConfigKeys.Rpc.FIRST_ELECTION_TIMEOUT_MIN_KEY, min);
        }
        if (max != null) {
            own.set(RaftServerConfigKeys.Rpc.FIRST_ELECTION_TIMEOUT_MAX_KEY, max);
        }

        FileReplicationConfigKeys.applyRecommendedExceptSnapshots(own);

        assertThat(List.of(
                        RaftServerConfigKeys.Rpc.timeoutMin(own),
                        RaftServerConfigKeys.Rpc.timeoutMax(own),
                        RaftServerConfigKeys.Rpc.firstElectionTimeoutMin(own),
                        RaftServerConfigKeys.Rpc.firstElectionTimeoutMax(own)))
                .map(timeout -> timeout.toLong(TimeUnit.MILLISECONDS))
                .containsExactly(1_000L, 2_000L, minMillis, maxMillis);
    }

    @Test
    void theSettingsForAnyStateMachineLeaveSnapshotsAndPurgesAlone() {
        List<String> keys = new ArrayList<>();

        FileReplicationConfigKeys.applyRecommendedExceptSnapshots(new RaftProperties() {
            @Override
            public void set(String key, String value) {
                keys.add(key);
            }
        });

        assertThat(keys)
                .contains(RaftServerConfigKeys.Log.SEGMENT_CACHE_NUM_MAX_KEY)
                .contains(RaftServerConfigKeys.Rpc.TIMEOUT_MIN_KEY)
                .noneMatch(key -> key.matches(".*(snapshot|purge|segment.size).*"));
    }

    @ParameterizedTest
    @MethodSource("settings")
    void whatIsSetIsReadAndNothingElseIsTheDefault(Setting setting) throws Exception {
        Consumer<String> unheard = line -> {};
        RaftProperties properties = new RaftProperties();
        assertThat(setting.getter().invoke(null, properties, unheard)).isEqualTo(setting.value("_DEFAULT"));

        Method setter = setting.setter();
        Object other =
                setting.value("_DEFAULT") instanceof Boolean yes ? !yes : OTHERS.get(setter.getParameterTypes()[1]);
        setter.invoke(null, properties, other);

        Object read = setting.getter().invoke(null, properties, unheard);
        assertThat(read instanceof OptionalLong limit ? SizeInBytes.valueOf(limit.getAsLong()) : read)
                .isEqualTo(other)
                .isNotEqualTo(setting.value("_DEFAULT"));
        assertThat(properties.get((String) setting.value("_KEY"))).isNotNull();
    }
}
