package io.filereplication.shipping;

import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.util.regex.Pattern;
import org.apache.ratis.proto.RaftProtos.RoleInfoProto;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.statemachine.StateMachine.FollowerEventApi;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Recognizes a {@code notifyInstallSnapshotFromLeader} that cannot transfer anything: it only logs, and returns the
 * result of such a method of its superclass, or {@code completedFuture(null)} like Ratis's default.
 *
 * <p>Calling the method would prove nothing, because a real transfer also returns null while it has no snapshot. So
 * this class reads the class file (chapters 4 and 6 of the JVM specification). Any instruction that it does not know
 * counts as a transfer.
 */
final class IdleHandler {
    private static final Logger LOG = LoggerFactory.getLogger(IdleHandler.class);

    private static final String METHOD = "notifyInstallSnapshotFromLeader";
    private static final String SIGNATURE = METHOD
            + "(Lorg/apache/ratis/proto/RaftProtos$RoleInfoProto;Lorg/apache/ratis/server/protocol/TermIndex;)"
            + "Ljava/util/concurrent/CompletableFuture;";
    /** The methods that a log line needs, as {@code class.method(parameters)result}. */
    private static final Pattern LOGGING =
            Pattern.compile("(org/slf4j/|org/apache/(logging/)?log4j/|java/util/logging/|java/io/PrintStream\\.print"
                    + "|java/lang/(String|StringBuilder|Long)\\.|org/apache/ratis/(proto/|server/protocol/TermIndex\\.)"
                    + "|[^.]*\\.(getId|getGroupId|makeConcatWithConstants)\\().*");

    private static final int ACONST_NULL = 0x01;
    private static final int ARETURN = 0xb0;
    private static final int INVOKEVIRTUAL = 0xb6;
    private static final int INVOKESPECIAL = 0xb7;
    private static final int INVOKEDYNAMIC = 0xba;

    private final Class<?> type;
    /** The texts of the constant pool. */
    private final String[] texts;
    /** The four bytes of each constant that refers to others; a class has only the lower two. */
    private final int[] references;

    /** Reads a class file up to the end of its constant pool. */
    private IdleHandler(Class<?> type, DataInputStream in) throws IOException {
        this.type = type;
        in.skipNBytes(8);
        texts = new String[in.readUnsignedShort()];
        references = new int[texts.length];
        for (int i = 1; i < texts.length; i++) {
            int tag = in.readUnsignedByte();
            switch (tag) {
                case 1 -> texts[i] = in.readUTF();
                case 7, 8, 16, 19, 20 -> references[i] = in.readUnsignedShort();
                case 3, 4, 9, 10, 11, 12, 17, 18 -> references[i] = in.readInt();
                case 15 -> in.skipNBytes(3);
                case 5, 6 -> {
                    in.skipNBytes(8);
                    i++; // A long or a double takes two entries.
                }
                default -> throw new IOException("Unknown kind of constant: " + tag);
            }
        }
    }

    /** Returns true if the method of this class is idle, and false if it may transfer a snapshot or cannot be read. */
    static boolean isIdle(Class<?> handler) {
        try {
            Class<?> declaring = handler.getMethod(METHOD, RoleInfoProto.class, TermIndex.class)
                    .getDeclaringClass();
            if (declaring == FollowerEventApi.class) {
                return true;
            }
            try (InputStream file =
                    declaring.getResourceAsStream("/" + declaring.getName().replace('.', '/') + ".class")) {
                if (file == null) {
                    return false;
                }
                DataInputStream in = new DataInputStream(file);
                IdleHandler parsed = new IdleHandler(declaring, in);
                return parsed.onlyLogs(parsed.code(in));
            }
        } catch (IOException | ReflectiveOperationException | RuntimeException e) {
            LOG.debug("Cannot read {} of {}", METHOD, handler, e);
            return false;
        }
    }

    /** Reads the rest of the class file up to the method, and returns its instructions. */
    private ByteBuffer code(DataInputStream in) throws IOException {
        in.skipNBytes(6);
        in.skipNBytes(2L * in.readUnsignedShort());
        // The fields and then the methods, which have the same layout.
        for (int table = 0; table < 2; table++) {
            for (int members = in.readUnsignedShort(); members > 0; members--) {
                in.skipNBytes(2);
                String member = signature(in.readInt());
                for (int attributes = in.readUnsignedShort(); attributes > 0; attributes--) {
                    String attribute = texts[in.readUnsignedShort()];
                    int length = in.readInt();
                    if (member.equals(SIGNATURE) && attribute.equals("Code")) {
                        in.skipNBytes(4);
                        return ByteBuffer.wrap(in.readNBytes(in.readInt()));
                    }
                    in.skipNBytes(length);
                }
            }
        }
        throw new IOException("The method has no code");
    }

    private String signature(int nameAndType) {
        return texts[nameAndType >>> 16] + texts[nameAndType & 0xffff];
    }

    /** There is no {@code goto}, so a result can only come from the instruction just before the return. */
    private boolean onlyLogs(ByteBuffer code) throws ClassNotFoundException {
        boolean hasNull = false;
        boolean hasIdleResult = false;
        while (code.hasRemaining()) {
            int start = code.position();
            int opcode = Byte.toUnsignedInt(code.get());
            int length = length(opcode);
            if (length == 0 || (opcode == ARETURN && !hasIdleResult)) {
                return false;
            }
            hasIdleResult = false;
            if (opcode >= INVOKEVIRTUAL && opcode <= INVOKEDYNAMIC) {
                int called = references[code.getChar()];
                String owner = opcode == INVOKEDYNAMIC ? "" : texts[references[called >>> 16]];
                String method = signature(references[called & 0xffff]);
                String call = owner + "." + method;
                hasIdleResult = (opcode == INVOKESPECIAL && method.equals(SIGNATURE))
                        ? isIdle(Class.forName(owner.replace('/', '.'), false, type.getClassLoader()))
                        : hasNull && call.startsWith("java/util/concurrent/CompletableFuture.completedFuture(");
                if (!hasIdleResult && !LOGGING.matcher(call).matches()) {
                    return false;
                }
            }
            hasNull = opcode == ACONST_NULL;
            code.position(start + length);
        }
        return true;
    }

    /** The length of an instruction that a log line may need; 0 for all others, such as a write to a field. */
    private static int length(int opcode) {
        return switch (opcode) {
            // aconst_null, iconst_0 to 5, aload_0 to 3, aastore, pop, dup, areturn
            case ACONST_NULL, 0x03, 0x04, 0x05, 0x06, 0x07, 0x08, 0x2a, 0x2b, 0x2c, 0x2d, 0x53, 0x57, 0x59, ARETURN ->
                1;
            case 0x12 -> 2; // ldc
            // ldc_w, ifeq, getstatic, getfield, the other calls, new, anewarray
            case 0x13, 0x99, 0xb2, 0xb4, INVOKEVIRTUAL, INVOKESPECIAL, 0xb8, 0xbb, 0xbd -> 3;
            case 0xb9, INVOKEDYNAMIC -> 5; // invokeinterface too
            default -> 0;
        };
    }
}
