package io.filereplication.wire;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/** Reads one packet. A packet contains one or more complete messages in one or more buffers. Used by one thread. */
public final class PacketReader {
    private final List<ByteBuffer> buffers;
    private int current;
    private int remaining;

    /** Reads the remaining bytes of these buffers without moving their positions. */
    public PacketReader(List<ByteBuffer> packet) {
        buffers = new ArrayList<>(packet.size());
        long total = 0;
        for (ByteBuffer buffer : packet) {
            buffers.add(buffer.slice());
            total += buffer.remaining();
        }
        remaining = Math.toIntExact(total);
    }

    /** Returns true if another message follows. */
    public boolean hasNext() {
        return remaining > 0;
    }

    /** Returns true if the packet is the uniform rejection. */
    boolean isUnproven() throws WireException {
        return remaining == Protocol.PREAMBLE_BYTES && Unproven.is(peek(Protocol.PREAMBLE_BYTES));
    }

    /** Returns the next {@code count} bytes in one buffer without consuming them. */
    ByteBuffer peek(int count) throws WireException {
        return new PacketReader(buffers.subList(current, buffers.size())).takeContiguous(count);
    }

    /** Consumes the next {@code count} bytes and returns them without copying. */
    List<ByteBuffer> take(int count) throws WireException {
        if (count > remaining) {
            throw WireException.malformed("A packet is " + (count - remaining) + " bytes too short for its message");
        }
        List<ByteBuffer> parts = new ArrayList<>(2);
        int missing = count;
        remaining -= count;
        while (missing > 0) {
            ByteBuffer source = buffers.get(current);
            int part = Math.min(missing, source.remaining());
            parts.add(source.slice(source.position(), part));
            source.position(source.position() + part);
            missing -= part;
            if (missing > 0) {
                current++;
            }
        }
        return parts;
    }

    /** Consumes the next {@code count} bytes and returns them in one buffer. */
    ByteBuffer takeContiguous(int count) throws WireException {
        List<ByteBuffer> parts = take(count);
        if (parts.size() == 1) {
            return parts.get(0);
        }
        ByteBuffer whole = ByteBuffer.allocate(count);
        parts.forEach(whole::put);
        return whole.flip();
    }
}
