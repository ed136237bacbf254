package example.failover;

import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FileReplication;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.List;

/** Lets a test see each commit of a writer before the writer learns of it, on the fake and on a real node. */
final class Commits {
    interface Observer {
        void committed(List<FileEntry> puts) throws Exception;
    }

    private Commits() {}

    static FileReplication observe(FileReplication files, Observer observer) {
        return proxy(FileReplication.class, (_, method, arguments) -> {
            Object result = invoke(files, method, arguments);
            return result instanceof FileChange change ? observe(change, observer) : result;
        });
    }

    private static FileChange observe(FileChange change, Observer observer) {
        return proxy(FileChange.class, (proxy, method, arguments) -> {
            if (method.getName().equals("commit")) {
                List<FileEntry> puts = change.commit();
                try {
                    observer.committed(puts);
                } catch (Exception e) {
                    // The writer would conclude from a checked exception that nothing was committed.
                    throw new IllegalStateException(e);
                }
                return puts;
            }
            Object result = invoke(change, method, arguments);
            return result instanceof FileChange ? proxy : result;
        });
    }

    private static <T> T proxy(Class<T> type, InvocationHandler handler) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
    }

    private static Object invoke(Object target, Method method, Object[] arguments) throws Throwable {
        try {
            return method.invoke(target, arguments);
        } catch (InvocationTargetException e) {
            throw e.getCause();
        }
    }
}
