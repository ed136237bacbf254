package io.filereplication.benchmark;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.LongStream;

/**
 * Processor time so far, of the whole machine and of this process with its child processes.
 *
 * <p>The numbers come from {@code /proc}. The machine's time includes user, nice, system and stolen time, without
 * interrupts. Without {@code /proc}, the share of other processes is 0.
 *
 * @param machineTicks time of all processors
 * @param ownTicks time of this process and its descendants
 */
record CpuUse(long machineTicks, long ownTicks, long nanos) {
    private static final double TICKS_PER_SECOND = 100;

    static CpuUse now() {
        long machine = machine();
        long own = LongStream.concat(
                        LongStream.of(ProcessHandle.current().pid()),
                        ProcessHandle.current().descendants().mapToLong(ProcessHandle::pid))
                .map(CpuUse::process)
                .sum();
        return new CpuUse(machine, own, System.nanoTime());
    }

    private static long machine() {
        try {
            String[] fields = Files.readAllLines(Path.of("/proc/stat")).get(0).split(" +", -1);
            return Long.parseLong(fields[1])
                    + Long.parseLong(fields[2])
                    + Long.parseLong(fields[3])
                    + Long.parseLong(fields[8]);
        } catch (IOException e) {
            return 0;
        }
    }

    private static long process(long pid) {
        try {
            String stat = Files.readString(Path.of("/proc", Long.toString(pid), "stat"));
            // The process name may contain spaces and parentheses. The fields after the last parenthesis begin with the
            // state.
            String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ", -1);
            return Long.parseLong(fields[11])
                    + Long.parseLong(fields[12])
                    + Long.parseLong(fields[13])
                    + Long.parseLong(fields[14]);
        } catch (IOException e) {
            // The process has ended. Its time now counts for its parent.
            return 0;
        }
    }

    /** The share of all processors, from 0 to 1, that other processes have used since {@code before}. */
    double foreignSince(CpuUse before) {
        double seconds = (nanos - before.nanos) / 1e9;
        double foreign = (machineTicks - before.machineTicks) - (ownTicks - before.ownTicks);
        double all = seconds * TICKS_PER_SECOND * Runtime.getRuntime().availableProcessors();
        return all <= 0 ? 0 : Math.max(0, Math.min(1, foreign / all));
    }

    /** Processor seconds that this process and its descendants have used since {@code before}. */
    double ownSecondsSince(CpuUse before) {
        return (ownTicks - before.ownTicks) / TICKS_PER_SECOND;
    }
}
