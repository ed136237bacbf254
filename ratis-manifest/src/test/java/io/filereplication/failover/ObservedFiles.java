package io.filereplication.failover;

import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FollowedViews;
import io.filereplication.Leadership;
import io.filereplication.ManifestListener;
import io.filereplication.Problem;
import io.filereplication.StorageException;
import io.filereplication.client.InMemoryFileReplication;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;

/** The fake, with a record of what the writers tell their node, and with the faults that only a real node has. */
class ObservedFiles extends InMemoryFileReplication {
    /** Runs once, when the next change begins. */
    final AtomicReference<Runnable> beforeChange = new AtomicReference<>(() -> {});
    /** Runs once, when the next file has been added to a change. */
    final AtomicReference<Runnable> afterPut = new AtomicReference<>(() -> {});
    /** Runs once, when the next commit has taken effect. */
    final AtomicReference<Runnable> afterCommit = new AtomicReference<>(() -> {});

    final AtomicInteger handOvers = new AtomicInteger();
    final AtomicInteger workNotes = new AtomicInteger();
    final AtomicInteger reports = new AtomicInteger();
    final AtomicInteger listings = new AtomicInteger();
    private volatile Problem problem;

    /** The last listener that a writer has added. */
    volatile ManifestListener listener;

    /** If set, {@link FollowedViews#acquire} returns it. */
    volatile FollowedViews.Lease laggingLease;
    /** The number of files that each view claims to lack. */
    volatile int excluded;

    Problem problem() {
        return problem;
    }

    @Override
    public FileChange change() {
        beforeChange.getAndSet(() -> {}).run();
        return observe(FileChange.class, super.change(), (method, _, result) -> {
            if (method.equals("commit")) {
                afterCommit.getAndSet(() -> {}).run();
            } else if (method.equals("put")) {
                afterPut.getAndSet(() -> {}).run();
            }
            return result;
        });
    }

    @Override
    public List<FileEntry> list(String prefix, FilePath after, int limit) {
        listings.incrementAndGet();
        return super.list(prefix, after, limit);
    }

    @Override
    public Leadership leadership() {
        return observe(Leadership.class, super.leadership(), (method, arguments, result) -> {
            if (method.equals("stepAside")) {
                handOvers.incrementAndGet();
            } else if (method.equals("noteWork")) {
                workNotes.incrementAndGet();
            } else if (method.equals("report")) {
                problem = (Problem) arguments[1];
                reports.incrementAndGet();
            } else if (method.equals("listen")) {
                listener = (ManifestListener) arguments[0];
            }
            return result;
        });
    }

    @Override
    public FollowedViews follow(String prefix, Path directory) throws StorageException {
        return observe(FollowedViews.class, super.follow(prefix, directory), (method, _, result) -> {
            if (!(result instanceof FollowedViews.Lease lease)) {
                return result;
            }
            if (method.equals("acquire") && laggingLease != null) {
                lease.close();
                return laggingLease;
            }
            return observe(
                    FollowedViews.Lease.class,
                    lease,
                    (_, _, part) ->
                            part instanceof View view ? new View(view.logIndex(), view.files(), excluded) : part);
        });
    }

    private interface Observer {
        /** Returns the result that the caller gets. */
        Object returned(String method, Object[] arguments, Object result);
    }

    @SuppressWarnings("ReferenceEquality") // a fluent method returns its object
    private static <T> T observe(Class<T> type, T real, Observer observer) {
        return type.cast(Proxy.newProxyInstance(
                type.getClassLoader(), new Class<?>[] {type}, (proxy, method, arguments) -> {
                    try {
                        Object result = method.invoke(real, arguments);
                        return observer.returned(
                                method.getName(),
                                arguments,
                                result == real && method.getReturnType().equals(type) ? proxy : result);
                    } catch (InvocationTargetException e) {
                        throw e.getCause();
                    }
                }));
    }
}
