package io.filereplication.snapshots;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/**
 * The state machines of Ratis's published examples, unchanged. Their jar contains all of Ratis and a logger, so the
 * build copies it instead of putting it on the class path.
 */
enum RatisExample {
    COUNTER("counter.server.CounterStateMachine") {
        @Override
        Message write(int number) {
            return Message.valueOf("INCREMENT");
        }

        @Override
        List<Message> queries(int written) {
            return List.of(Message.valueOf("GET"));
        }

        @Override
        boolean isRight(ByteString reply, int query, int written) {
            return reply.asReadOnlyByteBuffer().getInt() == written;
        }
    },
    ARITHMETIC("arithmetic.ArithmeticStateMachine") {
        @Override
        Message write(int number) throws ReflectiveOperationException {
            return (Message) type("arithmetic.AssignmentMessage")
                    .getConstructor(type("arithmetic.expression.Variable"), type("arithmetic.expression.Expression"))
                    .newInstance(variable(number), value(number));
        }

        @Override
        List<Message> queries(int written) throws ReflectiveOperationException {
            List<Message> queries = new ArrayList<>();
            for (int number = 1; number <= written; number++) {
                queries.add(message(variable(number)));
            }
            return queries;
        }

        @Override
        boolean isRight(ByteString reply, int query, int written) throws ReflectiveOperationException {
            return reply.equals(message(value(query + 1)).getContent());
        }

        private Object variable(int number) throws ReflectiveOperationException {
            return type("arithmetic.expression.Variable")
                    .getConstructor(String.class)
                    .newInstance("v" + number);
        }

        private Object value(double number) throws ReflectiveOperationException {
            return type("arithmetic.expression.DoubleValue")
                    .getConstructor(double.class)
                    .newInstance(number);
        }

        private Message message(Object expression) throws ReflectiveOperationException {
            return (Message) type("arithmetic.expression.Expression$Utils")
                    .getMethod("toMessage", type("arithmetic.expression.Expression"))
                    .invoke(null, expression);
        }
    };

    private static final ClassLoader EXAMPLES = examples();

    private final String className;

    RatisExample(String className) {
        this.className = className;
    }

    private static ClassLoader examples() {
        Path jar = Path.of("target/ratis-examples.jar");
        if (!Files.exists(jar)) {
            throw new IllegalStateException(jar.toAbsolutePath() + " is missing: run the test with mvn verify");
        }
        try {
            return new URLClassLoader(new URL[] {jar.toUri().toURL()}, RatisExample.class.getClassLoader());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    static Class<?> type(String name) throws ClassNotFoundException {
        return EXAMPLES.loadClass("org.apache.ratis.examples." + name);
    }

    StateMachine create() throws ReflectiveOperationException {
        return type(className).asSubclass(StateMachine.class).getConstructor().newInstance();
    }

    /** The write with this number. The first has the number 1. */
    abstract Message write(int number) throws ReflectiveOperationException;

    abstract List<Message> queries(int written) throws ReflectiveOperationException;

    abstract boolean isRight(ByteString reply, int query, int written) throws ReflectiveOperationException;

    /** Returns true if the state is the result of this many writes. */
    boolean hasAll(StateMachine machine, int written) throws ReflectiveOperationException {
        List<Message> queries = queries(written);
        for (int i = 0; i < queries.size(); i++) {
            if (!isRight(machine.query(queries.get(i)).join().getContent(), i, written)) {
                return false;
            }
        }
        return true;
    }
}
