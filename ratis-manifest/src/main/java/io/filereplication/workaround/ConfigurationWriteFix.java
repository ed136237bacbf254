package io.filereplication.workaround;

import io.filereplication.disk.DurableFiles;
import io.filereplication.log.Reasons;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.function.Supplier;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.MetadataProto;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.util.MemoizedSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps a file group running if {@code raft-meta.conf} cannot be written. Ratis writes that file while it applies a
 * configuration, so also after each election. A full disk empties the file, and Ratis 3.3.1 then closes the group
 * (RATIS-2661).
 *
 * <p>Ratis has no hook around that write, so its apply thread reads the log through this class. The class applies each
 * configuration itself, and gives Ratis an entry without an effect instead. A failed write leaves the former file,
 * which {@link ConfigurationFileFix} updates when the disk works again.
 */
public final class ConfigurationWriteFix implements InvocationHandler {
    private static final Logger LOG = LoggerFactory.getLogger(ConfigurationWriteFix.class);

    private final RaftServer.Division division;
    private final RaftLog log;

    private ConfigurationWriteFix(RaftServer.Division division) {
        this.division = division;
        this.log = division.getRaftLog();
    }

    /** Call this while Ratis initializes the group's state machine, before it creates the apply thread. */
    public static void install(RaftServer.Division division) {
        PrivateAccess.CONFIGURATION_WRITE.use(division, ratis -> {
            Object state = ratis.call(division, "state");
            Supplier<?> updater = (Supplier<?>) ratis.call(state, "stateMachineUpdater");
            ratis.set(state, "stateMachineUpdater", MemoizedSupplier.valueOf(() -> intercept(division, updater.get())));
        });
    }

    private static Object intercept(RaftServer.Division division, Object updater) {
        Object log = Proxy.newProxyInstance(
                RaftLog.class.getClassLoader(), new Class<?>[] {RaftLog.class}, new ConfigurationWriteFix(division));
        PrivateAccess.CONFIGURATION_WRITE.use(division, ratis -> ratis.set(updater, "raftLog", log));
        return updater;
    }

    /** The apply thread reads each entry once, right before it applies that entry. */
    @Override
    public @Nullable Object invoke(Object proxy, Method method, Object @Nullable [] arguments) throws Throwable {
        Object result;
        try {
            result = method.invoke(log, arguments);
        } catch (InvocationTargetException e) {
            throw e.getTargetException();
        }
        return result instanceof LogEntryProto entry && entry.hasConfigurationEntry() ? apply(entry) : result;
    }

    /** Returns the entry that Ratis applies instead. */
    private LogEntryProto apply(LogEntryProto entry) {
        try {
            DurableFiles.LOCAL.replace(ConfigurationFileFix.fileOf(division), ".applied", entry::writeTo);
            ConfigurationFileFix.forgetBootstrapMembers(ConfigurationFileFix.directoryOf(division));
        } catch (IOException e) {
            LOG.warn("{}: cannot store its members yet: {}", division.getMemberId(), Reasons.of(e));
        }
        division.getStateMachine()
                .event()
                .notifyConfigurationChanged(entry.getTerm(), entry.getIndex(), entry.getConfigurationEntry());
        boolean isApplied = PrivateAccess.CONFIGURATION_WRITE.use(division, ratis -> {
            Object leader = ratis.leaderState(division);
            if (leader != null) {
                ratis.call(leader, "checkReady", entry);
            }
        });
        return isApplied
                ? entry.toBuilder()
                        .setMetadataEntry(MetadataProto.getDefaultInstance())
                        .build()
                : entry;
    }
}
