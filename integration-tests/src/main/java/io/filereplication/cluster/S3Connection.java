package io.filereplication.cluster;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.Sha256;
import java.io.BufferedOutputStream;
import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import org.apache.ratis.thirdparty.io.netty.util.NetUtil;

/**
 * One connection to an S3 server on loopback. Unlike an SDK, it never repeats a request, and needs little processor
 * time. It shares no code with the endpoint. Not thread-safe, except {@link #close}.
 *
 * <p>A target is encoded already, and its parameters are sorted and have an equals sign:
 * {@code /bucket/key?partNumber=1&uploadId=x}. The names of headers are in lower case. Bodies are not signed.
 */
public final class S3Connection implements AutoCloseable {
    public static final String REGION = "us-east-1";
    /** The key of all connections of this process. */
    public static final String KEY_ID = "GK" + randomHex(12);

    public static final String SECRET = randomHex(32);

    private static final String UNSIGNED = "UNSIGNED-PAYLOAD";
    private static final String HMAC = "HmacSHA256";
    private static final int BUFFER_BYTES = 16 * 1024;
    private static final int MAX_DOCUMENT_BYTES = 16 << 20;
    private static final int MAX_SHOWN_CHARS = 500;
    private static final DateTimeFormatter TIME =
            DateTimeFormatter.ofPattern("uuuuMMdd'T'HHmmss'Z'", Locale.ROOT).withZone(ZoneOffset.UTC);

    private final Socket socket = new Socket(Proxy.NO_PROXY);
    private final String host;
    private final InputStream in;
    private final OutputStream out;
    private final MessageDigest sha256 = Sha256.newDigest();
    private final byte[] buffer = new byte[BUFFER_BYTES];
    private int position;
    private int limit;
    private long second;
    private String time = "";
    private String scope = "";
    private Mac signer = mac(new byte[1]);
    /** The bytes that remain of the body, or of its current chunk. */
    private long remaining;

    private boolean hasMoreChunks;

    /** The status and the headers of a reply. */
    public record Head(int status, Map<String, String> headers) {
        /** Without quotes; empty if there is none. */
        public String etag() {
            return headers.getOrDefault("etag", "").replace("\"", "");
        }
    }

    /** A reply whose body is text. Each byte is one character. */
    public record Reply(Head head, String body) {
        /** Throws unless the status is 2xx. A copy and a Complete report a late error in the body of a 200. */
        public Reply requireSuccess() throws IOException {
            if (head.status() / 100 != 2 || body.contains("<Error>")) {
                throw new IOException("The S3 server replied " + this);
            }
            return this;
        }

        /** The text of each XML element with this name, as it was sent. */
        public List<String> all(String element) {
            String open = "<" + element + ">";
            List<String> texts = new ArrayList<>();
            for (int at = body.indexOf(open); at >= 0; at = body.indexOf(open, at + 1)) {
                texts.add(body.substring(at + open.length(), body.indexOf('<', at + 1)));
            }
            return texts;
        }

        @Override
        public String toString() {
            return head.status() + " " + body.substring(0, Math.min(body.length(), MAX_SHOWN_CHARS));
        }
    }

    /** @param timeout for connecting, and for each read */
    public S3Connection(int port, Duration timeout) throws IOException {
        this(new InetSocketAddress(InetAddress.getLoopbackAddress(), port), timeout);
    }

    public S3Connection(InetSocketAddress address, Duration timeout) throws IOException {
        host = NetUtil.toSocketAddressString(address);
        try {
            socket.setTcpNoDelay(true);
            socket.setSoTimeout((int) timeout.toMillis());
            socket.connect(address, (int) timeout.toMillis());
            in = socket.getInputStream();
            out = new BufferedOutputStream(socket.getOutputStream(), BUFFER_BYTES);
        } catch (IOException e) {
            socket.close();
            throw e;
        }
    }

    /** Creates the file of keys for our endpoint. */
    public static Path writeKeys(Path file) throws IOException {
        Files.createFile(file, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
        return Files.writeString(
                file, "[default]\naws_access_key_id = " + KEY_ID + "\naws_secret_access_key = " + SECRET + "\n");
    }

    /** Returns the ETag of an object that was put in one request. */
    public static String etagOf(byte[] content) {
        try {
            return HexFormat.of().formatHex(MessageDigest.getInstance("MD5").digest(content));
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("This Java has no MD5", e);
        }
    }

    public Reply call(String method, String target) throws IOException {
        return call(method, target, Map.of(), new byte[0]);
    }

    public Reply call(String method, String target, Map<String, String> headers, byte[] body) throws IOException {
        begin(method, target, headers, body.length);
        write(body, body.length);
        return reply(head());
    }

    /** Begins a request. Its body follows with {@link #write}, and its reply with {@link #head}. */
    public void begin(String method, String target, Map<String, String> headers, long bodyBytes) throws IOException {
        renewTime();
        Map<String, String> signed = new TreeMap<>(headers);
        signed.put("host", host);
        signed.put("x-amz-content-sha256", UNSIGNED);
        signed.put("x-amz-date", time);
        StringBuilder lines = new StringBuilder();
        signed.forEach(
                (name, value) -> lines.append(name).append(':').append(value).append('\n'));
        String names = String.join(";", signed.keySet());
        String canonical = method + "\n" + (target.contains("?") ? target.replace('?', '\n') : target + "\n") + "\n"
                + lines + "\n" + names + "\n" + UNSIGNED;
        String text = "AWS4-HMAC-SHA256\n" + time + "\n" + scope + "\n"
                + HexFormat.of().formatHex(sha256.digest(canonical.getBytes(UTF_8)));
        String head = method + " " + target + " HTTP/1.1\r\n" + lines.toString().replace("\n", "\r\n")
                + "authorization: AWS4-HMAC-SHA256 Credential=" + KEY_ID + "/" + scope + ", SignedHeaders=" + names
                + ", Signature=" + HexFormat.of().formatHex(signer.doFinal(text.getBytes(UTF_8)))
                + (method.equals("GET") ? "" : "\r\ncontent-length: " + bodyBytes) + "\r\n\r\n";
        out.write(head.getBytes(UTF_8));
    }

    private void renewTime() {
        Instant now = Instant.now();
        if (now.getEpochSecond() != second) {
            second = now.getEpochSecond();
            time = TIME.format(now);
            scope = time.substring(0, 8) + "/" + REGION + "/s3/aws4_request";
            signer = mac(("AWS4" + SECRET).getBytes(UTF_8));
            for (String part : scope.split("/", -1)) {
                signer = mac(signer.doFinal(part.getBytes(UTF_8)));
            }
        }
    }

    /** Sends the first {@code count} of {@code bytes} at once. */
    public void write(byte[] bytes, int count) throws IOException {
        out.write(bytes, 0, count);
        out.flush();
    }

    /** Waits for the reply. Its body follows with {@link #read} or {@link #reply}. */
    public Head head() throws IOException {
        out.flush();
        int status = Integer.parseInt(line().substring("HTTP/1.1 ".length(), "HTTP/1.1 200".length()));
        Map<String, String> headers = new HashMap<>();
        for (String line = line(); !line.isEmpty(); line = line()) {
            int colon = line.indexOf(':');
            headers.put(
                    line.substring(0, colon).toLowerCase(Locale.ROOT),
                    line.substring(colon + 1).strip());
        }
        hasMoreChunks = headers.containsKey("transfer-encoding");
        remaining = Long.parseLong(headers.getOrDefault("content-length", "0"));
        return new Head(status, headers);
    }

    /** Reads the rest of the body. */
    public Reply reply(Head head) throws IOException {
        ByteArrayOutputStream body = new ByteArrayOutputStream();
        byte[] piece = new byte[hasMoreChunks ? BUFFER_BYTES : (int) Math.min(remaining + 1, BUFFER_BYTES)];
        for (int count = read(piece, piece.length); count > 0; count = read(piece, piece.length)) {
            body.write(piece, 0, count);
            if (body.size() > MAX_DOCUMENT_BYTES) {
                throw new IOException("A reply has more than " + MAX_DOCUMENT_BYTES + " bytes");
            }
        }
        return new Reply(head, body.toString(ISO_8859_1));
    }

    /**
     * Reads {@code wanted} bytes of the body, and returns their number. The number is smaller only at the end of the
     * body.
     */
    public int read(byte[] into, int wanted) throws IOException {
        int done = 0;
        while (done < wanted && hasBytes()) {
            int count = (int) Math.min(wanted - done, remaining);
            if (position < limit) {
                count = Math.min(count, limit - position);
                System.arraycopy(buffer, position, into, done, count);
                position += count;
            } else {
                count = receive(into, done, count);
            }
            done += count;
            remaining -= count;
        }
        return done;
    }

    private boolean hasBytes() throws IOException {
        if (remaining == 0 && hasMoreChunks) {
            String size = line();
            // An empty line ends the previous chunk, and another one follows the last chunk.
            remaining = Long.parseLong(size.isEmpty() ? line() : size, 16);
            hasMoreChunks = remaining > 0;
            if (!hasMoreChunks && !line().isEmpty()) {
                throw new IOException("A reply has a trailer");
            }
        }
        return remaining > 0;
    }

    private String line() throws IOException {
        int end = position;
        while (end == limit || buffer[end] != '\n') {
            if (end < limit) {
                end++;
                continue;
            }
            System.arraycopy(buffer, position, buffer, 0, limit - position);
            limit -= position;
            position = 0;
            end = limit;
            limit += receive(buffer, limit, buffer.length - limit);
        }
        String line = new String(buffer, position, end - position, ISO_8859_1).stripTrailing();
        position = end + 1;
        return line;
    }

    private int receive(byte[] into, int offset, int max) throws IOException {
        int count = in.read(into, offset, max);
        if (count <= 0) {
            throw new EOFException("The reply from " + host + " is cut, or has a line that is too long");
        }
        return count;
    }

    private static Mac mac(byte[] key) {
        try {
            Mac mac = Mac.getInstance(HMAC);
            mac.init(new SecretKeySpec(key, HMAC));
            return mac;
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("This Java has no " + HMAC, e);
        }
    }

    /** Returns {@code bytes} random bytes in hex. */
    public static String randomHex(int bytes) {
        return HexFormat.of().formatHex(new SecureRandom().generateSeed(bytes));
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }
}
