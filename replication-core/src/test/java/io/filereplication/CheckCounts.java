package io.filereplication;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.Function;

/**
 * Counts how often a campaign has applied each check, and how often an excuse has accepted a result that the check
 * would have rejected. The counts show if a check has become empty, or if the cause of an excuse is gone.
 *
 * <pre>{@code
 * counts.applied(Check.TRASH_HAS_LOST_VERSION);
 * if (!isInTrash && !counts.excuses(Excuse.TRASH_WAS_EMPTIED, wasEmptied)) {
 *     violated("...");
 * }
 * }</pre>
 *
 * <p>Not thread-safe.
 *
 * @param <C> the names of the checks
 * @param <E> the names of the excuses
 */
public final class CheckCounts<C extends Enum<C>, E extends Enum<E>> {
    private final Map<C, Long> checks = new LinkedHashMap<>();
    private final Map<E, Long> excuses = new LinkedHashMap<>();
    private final Function<E, C> checkOf;

    public CheckCounts(C[] checks, E[] excuses, Function<E, C> checkOf) {
        for (C check : checks) {
            this.checks.put(check, 0L);
        }
        for (E excuse : excuses) {
            this.excuses.put(excuse, 0L);
        }
        this.checkOf = checkOf;
    }

    /** Counts one case that {@code check} has examined. */
    public void applied(C check) {
        checks.merge(check, 1L, Long::sum);
    }

    /** Counts one case that {@code check} has examined, and returns {@code isWrong}. */
    public boolean fails(C check, boolean isWrong) {
        applied(check);
        return isWrong;
    }

    /**
     * Returns {@code holds}, and counts the excuse if it holds. Call it only for a result that would otherwise fail.
     */
    public boolean excuses(E excuse, boolean holds) {
        if (holds) {
            used(excuse);
        }
        return holds;
    }

    /** Counts one result that {@code excuse} has accepted. */
    public void used(E excuse) {
        excuses.merge(excuse, 1L, Long::sum);
    }

    public void add(CheckCounts<C, E> other) {
        other.checks.forEach((check, count) -> checks.merge(check, count, Long::sum));
        other.excuses.forEach((excuse, count) -> excuses.merge(excuse, count, Long::sum));
    }

    /** A table of all checks, each followed by its excuses. */
    @Override
    public String toString() {
        StringBuilder text =
                new StringBuilder(String.format("%-44s%12s%10s", "check, and its excuses", "applied", "used"));
        checks.forEach((check, applied) -> {
            text.append(String.format("%n%-44s%12d", check, applied));
            excuses.forEach((excuse, used) -> {
                if (checkOf.apply(excuse) == check) {
                    text.append(String.format("%n  %-54s%10d", excuse, used));
                }
            });
        });
        return text.toString();
    }
}
