package io.filereplication.s3;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.security.MessageDigest;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/**
 * A request that a test signs and sends byte by byte. Shares no code with the endpoint. Texts have one character for
 * each byte.
 */
public final class Call {
    enum Form {
        SHA256(""),
        UNSIGNED("UNSIGNED-PAYLOAD"),
        PRESIGNED("UNSIGNED-PAYLOAD"),
        SIGNED_CHUNKS("STREAMING-AWS4-HMAC-SHA256-PAYLOAD"),
        SIGNED_CHUNKS_WITH_TRAILER("STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER"),
        UNSIGNED_CHUNKS_WITH_TRAILER("STREAMING-UNSIGNED-PAYLOAD-TRAILER");

        final String text;

        Form(String text) {
            this.text = text;
        }

        boolean isChunked() {
            return text.startsWith("STREAMING");
        }

        boolean hasTrailer() {
            return text.endsWith("TRAILER");
        }
    }

    private static final int CHUNK_BYTES = 8;

    private final InetSocketAddress address;
    private final String time;
    private final String scope;
    private final String method;
    private final String target;
    private final Map<String, String> headers = new TreeMap<>();
    private Form form = Form.SHA256;
    private String id = "owner";
    private String secret = Fixture.SECRET;
    private String body = "";
    private String trailer = "";
    private String previous = "";
    private UnaryOperator<String> changeBody = text -> text;

    /** @param target already percent-encoded */
    public Call(InetSocketAddress address, Instant now, String method, String target) {
        this.address = address;
        this.time = DateTimeFormatter.ofPattern("yyyyMMdd'T'HHmmss'Z'")
                .withZone(ZoneOffset.UTC)
                .format(now);
        this.scope = time.substring(0, 8) + "/anywhere/s3/aws4_request";
        this.method = method;
        this.target = target;
    }

    public Call header(String name, String value) {
        headers.put(name, value);
        return this;
    }

    public Call body(String text) {
        body = text;
        return this;
    }

    Call form(Form chosen) {
        form = chosen;
        return this;
    }

    public Call key(String keyId, String keySecret) {
        id = keyId;
        secret = keySecret;
        return this;
    }

    /** Sends the checksum in the trailer, if the form has one. */
    Call checksum(String name, String value) {
        trailer = form.hasTrailer() ? name + ":" + value : "";
        return form.hasTrailer() ? header("x-amz-trailer", name) : header(name, value);
    }

    /** Changes the encoded body after it was signed. {@code Content-Length} is that of the result. */
    Call corrupt(UnaryOperator<String> change) {
        changeBody = change;
        return this;
    }

    /** Returns the request as it is sent. */
    String text() throws Exception {
        String payload = form == Form.SHA256 ? hash("SHA-256", body) : form.text;
        headers.putIfAbsent("host", "localhost");
        if (form != Form.PRESIGNED) {
            headers.put("x-amz-date", time);
            headers.put("x-amz-content-sha256", payload);
        }
        if (form.isChunked()) {
            headers.put("x-amz-decoded-content-length", Integer.toString(body.length()));
        }
        String names = String.join(";", headers.keySet());
        String[] parts = target.split("\\?", 2);
        List<String> query = new ArrayList<>(parts.length > 1 ? List.of(parts[1].split("&", -1)) : List.of());
        if (form == Form.PRESIGNED) {
            query.addAll(List.of(
                    "X-Amz-Algorithm=AWS4-HMAC-SHA256",
                    "X-Amz-Credential=" + (id + "/" + scope).replace("/", "%2F"),
                    "X-Amz-Date=" + time,
                    "X-Amz-Expires=60",
                    "X-Amz-SignedHeaders=" + names.replace(";", "%3B")));
        }
        query.replaceAll(parameter -> parameter.contains("=") ? parameter : parameter + "=");
        query.sort(Comparator.comparing(parameter -> parameter.substring(0, parameter.indexOf('='))));
        String lines = headers.entrySet().stream()
                .map(each -> each.getKey() + ":" + each.getValue().replaceAll(" +", " ") + "\n")
                .collect(Collectors.joining());
        String signature = sign(
                "",
                hash("SHA-256", String.join("\n", method, parts[0], String.join("&", query), lines, names, payload)));
        if (form == Form.PRESIGNED) {
            query.add("X-Amz-Signature=" + signature);
        } else {
            lines += "authorization:AWS4-HMAC-SHA256 Credential=" + id + "/" + scope + ", SignedHeaders=" + names
                    + ", Signature=" + signature + "\n";
        }
        String content = changeBody.apply(form.isChunked() ? chunks() : body);
        return method + " " + parts[0] + (query.isEmpty() ? "" : "?" + String.join("&", query)) + " HTTP/1.1\r\n"
                + lines.replace("\n", "\r\n") + "content-length:" + content.length() + "\r\n\r\n" + content;
    }

    private String chunks() throws Exception {
        boolean isSigned = form != Form.UNSIGNED_CHUNKS_WITH_TRAILER;
        StringBuilder out = new StringBuilder();
        String chunk = "first";
        for (int at = 0; !chunk.isEmpty(); at += chunk.length()) {
            chunk = body.substring(at, Math.min(body.length(), at + CHUNK_BYTES));
            out.append(Integer.toHexString(chunk.length()));
            if (isSigned) {
                out.append(";chunk-signature=")
                        .append(sign(
                                "-PAYLOAD", previous + "\n" + hash("SHA-256", "") + "\n" + hash("SHA-256", chunk)));
            }
            out.append("\r\n").append(chunk.isEmpty() ? "" : chunk + "\r\n");
        }
        out.append(trailer.isEmpty() ? "" : trailer + "\r\n");
        if (isSigned && form.hasTrailer()) {
            String signed = hash("SHA-256", trailer.isEmpty() ? "" : trailer + "\n");
            out.append("x-amz-trailer-signature:")
                    .append(sign("-TRAILER", previous + "\n" + signed))
                    .append("\r\n");
        }
        return out + "\r\n";
    }

    private String sign(String kind, String content) throws Exception {
        List<String> steps = new ArrayList<>(List.of(scope.split("/", -1)));
        steps.add(String.join("\n", "AWS4-HMAC-SHA256" + kind, time, scope, content));
        byte[] key = ("AWS4" + secret).getBytes(UTF_8);
        for (String step : steps) {
            Mac mac = Mac.getInstance("HmacSHA256");
            mac.init(new SecretKeySpec(key, "HmacSHA256"));
            key = mac.doFinal(step.getBytes(UTF_8));
        }
        previous = HexFormat.of().formatHex(key);
        return previous;
    }

    public static String hash(String algorithm, String text) throws Exception {
        return HexFormat.of().formatHex(MessageDigest.getInstance(algorithm).digest(text.getBytes(ISO_8859_1)));
    }

    public Response send() throws Exception {
        return send(text -> text);
    }

    /** Changes the signed request, and sends it. */
    Response send(UnaryOperator<String> change) throws Exception {
        try (Wire wire = new Wire(address)) {
            return wire.write(change.apply(text())).read(!method.equals("HEAD"));
        }
    }

    public record Response(int status, Map<String, String> headers, String body) {
        /** The status, and the code of an error. */
        public String outcome() {
            return (status + " " + (body.contains("?>\n<Error>") ? first("Code") : "")).strip();
        }

        public List<String> all(String element) {
            return Pattern.compile("<" + element + ">([^<]*)")
                    .matcher(body)
                    .results()
                    .map(found -> found.group(1))
                    .toList();
        }

        public String first(String element) {
            return all(element).get(0);
        }
    }

    /** A connection. */
    static final class Wire implements AutoCloseable {
        final Socket socket;
        private final InputStream in;

        Wire(InetSocketAddress address) throws IOException {
            this(new Socket(address.getAddress(), address.getPort()));
        }

        Wire(Socket socket) throws IOException {
            this.socket = socket;
            socket.setSoTimeout(120_000);
            in = new BufferedInputStream(socket.getInputStream());
        }

        Wire write(String text) throws IOException {
            socket.getOutputStream().write(text.getBytes(ISO_8859_1));
            return this;
        }

        Response read(boolean withBody) throws IOException {
            int status = Integer.parseInt(line().substring(9, 12));
            Map<String, String> headers = new HashMap<>();
            for (String line = line(); !line.isEmpty(); line = line()) {
                int colon = line.indexOf(':');
                headers.put(
                        line.substring(0, colon).toLowerCase(Locale.ROOT),
                        line.substring(colon + 1).strip());
            }
            int bytes = withBody ? Integer.parseInt(headers.getOrDefault("content-length", "0")) : 0;
            return new Response(status, headers, new String(in.readNBytes(bytes), ISO_8859_1));
        }

        /** Reads a body with HTTP's chunked transfer coding. */
        String readChunks() throws IOException {
            StringBuilder text = new StringBuilder();
            for (int bytes = -1; bytes != 0; line()) {
                bytes = Integer.parseInt(line(), 16);
                text.append(new String(in.readNBytes(bytes), ISO_8859_1));
            }
            return text.toString();
        }

        /** Waits until the endpoint closes the connection, and returns the number of bytes before that. */
        long drain() throws IOException {
            return in.transferTo(OutputStream.nullOutputStream());
        }

        private String line() throws IOException {
            StringBuilder line = new StringBuilder();
            for (int next = in.read(); next != '\n'; next = in.read()) {
                if (next < 0) {
                    throw new EOFException("after '" + line + "'");
                }
                line.append((char) next);
            }
            return line.toString().strip();
        }

        @Override
        public void close() throws IOException {
            socket.close();
        }
    }
}
