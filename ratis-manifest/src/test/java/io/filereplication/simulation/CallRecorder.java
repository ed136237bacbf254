package io.filereplication.simulation;

import io.filereplication.FileChange;
import io.filereplication.FileReplication;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Forwards the calls of {@link FileReplication} and its changes, and records the methods that have returned. See
 * {@link EveryCallTest}.
 */
record CallRecorder(Object target, Set<Method> returned) implements InvocationHandler {
    static <T> T wrap(Class<T> type, Object target, Set<Method> returned) {
        return type.cast(Proxy.newProxyInstance(
                type.getClassLoader(), new Class<?>[] {type}, new CallRecorder(target, returned)));
    }

    @Override
    @SuppressWarnings("ReferenceEquality") // A builder returns itself.
    public Object invoke(Object proxy, Method method, Object @Nullable [] arguments) throws Throwable {
        if (arguments != null && arguments[0] instanceof FileChange change) {
            // commitIf has another path for a change of a foreign class.
            arguments[0] = ((CallRecorder) Proxy.getInvocationHandler(change)).target();
        }
        try {
            Object result = method.invoke(target, arguments);
            returned.add(method);
            if (result instanceof FileChange) {
                return result == target ? proxy : wrap(FileChange.class, result, returned);
            }
            return result;
        } catch (InvocationTargetException e) {
            throw e.getCause();
        }
    }
}
