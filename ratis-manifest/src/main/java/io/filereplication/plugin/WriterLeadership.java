package io.filereplication.plugin;

import io.filereplication.ChangeRefusedException;
import io.filereplication.CommandPort;
import io.filereplication.FilePath;
import io.filereplication.Leadership;
import io.filereplication.ManifestListener;
import io.filereplication.Problem;
import io.filereplication.manifest.Manifest;
import io.filereplication.membership.Takeover;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentSkipListMap;
import org.jspecify.annotations.Nullable;

/** Connects the program's {@code OneWriter}s to the leadership and the status of their group. */
final class WriterLeadership implements Leadership {
    private final GroupContext context;
    private final Manifest manifest;
    private final GroupLeadership leadership;
    private final Takeover takeover;
    private final CommandPort commands;
    private final Map<FilePath, Problem> problems = new ConcurrentSkipListMap<>();

    WriterLeadership(
            GroupContext context,
            Manifest manifest,
            GroupLeadership leadership,
            Takeover takeover,
            CommandPort commands) {
        this.context = context;
        this.manifest = manifest;
        this.leadership = leadership;
        this.takeover = takeover;
        this.commands = commands;
    }

    @Override
    public boolean isLeader(String address) {
        return context.isLeader();
    }

    @Override
    public void stepAside() {
        leadership.stepAside();
    }

    @Override
    public void noteWork() {
        leadership.reachability.quiet().end();
    }

    @Override
    public Hold take(String address) throws ChangeRefusedException, InterruptedException {
        return takeover.take();
    }

    @Override
    public void report(FilePath token, @Nullable Problem problem) {
        problems.compute(token, (_, _) -> problem);
    }

    @Override
    public void addWriter(String prefix) {
        leadership.writers.add(prefix);
    }

    @Override
    public void removeWriter(String prefix) {
        leadership.writers.remove(prefix);
    }

    @Override
    public Runnable listen(ManifestListener listener) {
        manifest.addListener(listener);
        return () -> manifest.removeListener(listener);
    }

    @Override
    public CommandPort commands() {
        return commands;
    }

    Optional<Problem> problem() {
        return problems.values().stream().findFirst();
    }
}
