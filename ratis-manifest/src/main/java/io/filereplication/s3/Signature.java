package io.filereplication.s3;

import static io.filereplication.s3.S3Exception.quote;
import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.Sha256;
import io.filereplication.s3.S3Exception.Code;
import java.security.InvalidKeyException;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.time.format.ResolverStyle;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.StringJoiner;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import org.jspecify.annotations.Nullable;

/**
 * The verified signature (version 4) of a request, from its header or from a presigned URL. The signatures of the
 * body's chunks continue it as a chain. Not thread-safe.
 */
final class Signature {
    static final String UNSIGNED_PAYLOAD = "UNSIGNED-PAYLOAD";

    private static final String ALGORITHM = "AWS4-HMAC-SHA256";
    private static final String CONTENT_SHA256 = "x-amz-content-sha256";
    private static final String QUERY_SIGNATURE = "X-Amz-Signature";
    private static final Duration MAX_SKEW = Duration.ofMinutes(15);
    private static final Duration MAX_EXPIRY = Duration.ofDays(7);
    private static final HexFormat HEX = HexFormat.of();
    private static final DateTimeFormatter TIME = DateTimeFormatter.ofPattern("uuuuMMdd'T'HHmmss'Z'", Locale.ROOT)
            .withResolverStyle(ResolverStyle.STRICT)
            .withZone(ZoneOffset.UTC);
    private static final Pattern CREDENTIAL = Pattern.compile("([^/]+)/((\\d{8})/[^/]*/s3/aws4_request)");
    private static final Pattern BLANKS = Pattern.compile("[ \t]+");
    private static final ThreadLocal<Mac> MAC = ThreadLocal.withInitial(Signature::newMac);

    /** The signed description of the body: its SHA-256, or the name of its form. */
    final String payload;

    private final AccessKey key;
    private final String time;
    private final String scope;
    private Request request;
    private String previous = "";

    private Signature(Request request, AccessKey key, String time, String scope, String payload) {
        this.request = request;
        this.key = key;
        this.time = time;
        this.scope = scope;
        this.payload = payload;
    }

    /** The unverified fields of either form. {@code malformed} is the form's error code. */
    private record Claim(
            String credential, String signedHeaders, String signature, Instant time, String payload, Code malformed) {}

    /** Returns the signature of {@code request} if one of {@code keys} made it, and if it is valid at {@code now}. */
    static Signature verify(Request request, Function<String, @Nullable AccessKey> keys, Instant now)
            throws S3Exception {
        Claim claim = claim(request, now);
        Matcher credential = CREDENTIAL.matcher(claim.credential());
        String time = TIME.format(claim.time());
        if (!credential.matches() || !time.startsWith(credential.group(3))) {
            throw claim.malformed()
                    .because("The credential is malformed: send KEY/" + time.substring(0, 8)
                            + "/REGION/s3/aws4_request");
        }
        AccessKey key = keys.apply(credential.group(1));
        if (key == null) {
            throw Code.INVALID_ACCESS_KEY_ID.because("The access key is unknown: use one from the node's file of keys");
        }
        Signature signature = new Signature(request, key, time, credential.group(2), claim.payload());
        String rest = "\n" + canonicalQuery(request) + "\n" + canonicalHeaders(request, claim.signedHeaders()) + "\n"
                + claim.signedHeaders() + "\n" + claim.payload();
        // Some clients sign the path as they send it. Both spellings name the same key.
        for (String path : List.of(Request.encode(request.path(), true), request.rawPath())) {
            if (signature.accept("", sha256(request.method() + "\n" + path + rest), claim.signature())) {
                return signature;
            }
        }
        // Amazon reads '+' in a path as a space. The signature tells if the client means that.
        signature.request = request.at(Request.decodeForm(request.rawPath()));
        String spaced = Request.encode(signature.request.path(), true);
        if (signature.accept("", sha256(request.method() + "\n" + spaced + rest), claim.signature())) {
            return signature;
        }
        // Only now, because the signature is still right if a proxy has dropped an empty header.
        for (String name : claim.signedHeaders().split(";", -1)) {
            if (!request.sent().containsKey(name)) {
                throw Code.SIGNATURE_DOES_NOT_MATCH.because("The header " + quote(name) + " is signed but absent: send"
                        + " it, and check that no proxy drops it (nginx needs ignore_invalid_headers off)");
            }
        }
        throw Code.SIGNATURE_DOES_NOT_MATCH.because(
                "The signature is wrong: check the secret key, and that no proxy changes the path or the Host header");
    }

    private static Claim claim(Request request, Instant now) throws S3Exception {
        if (request.method().equals("OPTIONS")) {
            throw Code.ACCESS_DENIED.because("CORS is not supported: let a proxy serve the page and this endpoint"
                    + " under one origin, or send the request from your server");
        }
        String authorization = request.header("authorization");
        boolean isPresigned = request.query().containsKey("X-Amz-Algorithm");
        if (authorization != null && isPresigned) {
            throw Code.INVALID_ARGUMENT.because("The request has two signatures: send the header or the parameters");
        }
        if (authorization != null && authorization.regionMatches(true, 0, ALGORITHM + " ", 0, ALGORITHM.length() + 1)) {
            return fromHeader(request, authorization.substring(ALGORITHM.length()), now);
        }
        if (request.parameter("X-Amz-Algorithm").equals(ALGORITHM)) {
            return fromQuery(request, now);
        }
        if (authorization != null || isPresigned || request.query().containsKey("AWSAccessKeyId")) {
            throw Code.INVALID_REQUEST.because(
                    "The authorization mechanism is not supported: use signature version 4 (" + ALGORITHM
                            + "), such as Config(signature_version='s3v4') in boto3, or 'signature_v2 = False' in s3cmd");
        }
        String type = request.headers().getOrDefault("content-type", "").toLowerCase(Locale.ROOT);
        if (request.method().equals("POST") && type.startsWith("multipart/form-data")) {
            throw Code.ACCESS_DENIED.because("Browser forms are not supported: upload to a presigned PUT URL, such as"
                    + " that of generate_presigned_url('put_object') with signature_version='s3v4' in boto3");
        }
        throw Code.ACCESS_DENIED.because("There is no anonymous access: give the client a key of this node, such as in"
                + " AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY and without --no-sign-request, or use a presigned URL");
    }

    private static Claim fromHeader(Request request, String text, Instant now) throws S3Exception {
        Map<String, String> fields = new HashMap<>();
        for (String field : text.split(",", -1)) {
            int equals = field.indexOf('=');
            fields.put(
                    field.substring(0, Math.max(0, equals)).strip(),
                    field.substring(equals + 1).strip());
        }
        String credential = fields.get("Credential");
        String signedHeaders = fields.get("SignedHeaders");
        String signature = fields.get("Signature");
        if (credential == null || signedHeaders == null || signature == null) {
            throw Code.AUTHORIZATION_HEADER_MALFORMED.because(
                    "The Authorization header is malformed: send Credential, SignedHeaders and Signature");
        }
        Instant time =
                time(request.sent().getOrDefault("x-amz-date", request.sent().getOrDefault("date", "")));
        if (time == null) {
            throw Code.ACCESS_DENIED.because("The request has no valid time: send x-amz-date as " + TIME.format(now));
        }
        if (Duration.between(time, now).abs().compareTo(MAX_SKEW) > 0) {
            throw Code.REQUEST_TIME_TOO_SKEWED.because("The request is from " + time + ", and this node's time is "
                    + now + ": set both clocks to within " + MAX_SKEW.toMinutes() + " minutes");
        }
        String payload = request.header(CONTENT_SHA256);
        if (payload == null) {
            throw Code.INVALID_REQUEST.because(
                    "The header " + CONTENT_SHA256 + " is missing: send the body's SHA-256, or " + UNSIGNED_PAYLOAD);
        }
        return new Claim(credential, signedHeaders, signature, time, payload, Code.AUTHORIZATION_HEADER_MALFORMED);
    }

    private static Claim fromQuery(Request request, Instant now) throws S3Exception {
        Instant time = time(request.parameter("X-Amz-Date"));
        long seconds = Request.digits(request.parameter("X-Amz-Expires"));
        if (time == null || seconds < 0 || seconds > MAX_EXPIRY.toSeconds()) {
            throw Code.AUTHORIZATION_QUERY_PARAMETERS_ERROR.because(
                    "The URL has no valid time: send X-Amz-Date, and X-Amz-Expires of at most "
                            + MAX_EXPIRY.toSeconds());
        }
        if (now.isAfter(time.plusSeconds(seconds)) || now.isBefore(time.minus(MAX_SKEW))) {
            throw Code.ACCESS_DENIED.because("The URL is valid for " + seconds + " s from " + time
                    + ", and this node's time is " + now + ": sign a new one");
        }
        return new Claim(
                request.parameter("X-Amz-Credential"),
                request.parameter("X-Amz-SignedHeaders"),
                request.parameter(QUERY_SIGNATURE),
                time,
                request.headers().getOrDefault(CONTENT_SHA256, UNSIGNED_PAYLOAD),
                Code.AUTHORIZATION_QUERY_PARAMETERS_ERROR);
    }

    private static @Nullable Instant time(String text) {
        try {
            return TIME.parse(text, Instant::from);
        } catch (DateTimeException e) {
            return Conditions.parseDate(text);
        }
    }

    private static String canonicalQuery(Request request) {
        Map<String, String> sorted = new TreeMap<>();
        request.query().forEach((name, value) -> sorted.put(Request.encode(name, false), Request.encode(value, false)));
        sorted.remove(QUERY_SIGNATURE);
        StringJoiner text = new StringJoiner("&");
        sorted.forEach((name, value) -> text.add(name + "=" + value));
        return text.toString();
    }

    /**
     * An unsigned {@code x-amz-} header is rejected, because it could turn a presigned PUT into a copy of any object.
     */
    private static String canonicalHeaders(Request request, String signedHeaders) throws S3Exception {
        Set<String> signed = new LinkedHashSet<>(List.of(signedHeaders.split(";", -1)));
        for (String name : request.sent().keySet()) {
            if (name.startsWith(Request.AMZ) && !name.equals(CONTENT_SHA256) && !signed.contains(name)) {
                throw Code.ACCESS_DENIED.because("The header " + quote(name) + " is not signed: sign it, or remove it");
            }
        }
        if (!signed.contains("host")) {
            throw Code.ACCESS_DENIED.because("The header 'host' is not signed: sign it");
        }
        StringBuilder text = new StringBuilder();
        for (String name : signed) {
            String value = BLANKS.matcher(request.sent().getOrDefault(name, "")).replaceAll(" ");
            text.append(name).append(':').append(value).append('\n');
        }
        return text.toString();
    }

    /** The request, with the path that was signed. */
    Request request() {
        return request;
    }

    AccessKey key() {
        return key;
    }

    void verifyChunk(byte[] sha256, String claimed) throws S3Exception {
        if (!accept("-PAYLOAD", previous + "\n" + Sha256.OF_EMPTY.hex() + "\n" + HEX.formatHex(sha256), claimed)) {
            throw Code.SIGNATURE_DOES_NOT_MATCH.because("The signature of a chunk is wrong: send the request again");
        }
    }

    /** @param trailer lines of the form {@code name:value\n} */
    void verifyTrailer(String trailer, String claimed) throws S3Exception {
        if (!accept("-TRAILER", previous + "\n" + sha256(trailer), claimed)) {
            throw Code.SIGNATURE_DOES_NOT_MATCH.because(
                    "The signature of the trailer is wrong: send the request again");
        }
    }

    /** Compares in constant time, and makes a right signature the end of the chain. */
    private boolean accept(String kind, String content, String claimed) {
        String text = ALGORITHM + kind + "\n" + time + "\n" + scope + "\n" + content;
        String expected = HEX.formatHex(hmac(key.signingKey(scope), text));
        boolean isRight = MessageDigest.isEqual(expected.getBytes(UTF_8), claimed.getBytes(UTF_8));
        if (isRight) {
            previous = expected;
        }
        return isRight;
    }

    private static String sha256(String text) {
        return HEX.formatHex(Sha256.newDigest().digest(text.getBytes(ISO_8859_1)));
    }

    private static Mac newMac() {
        try {
            return Mac.getInstance("HmacSHA256");
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("This Java has no HmacSHA256", e);
        }
    }

    static byte[] hmac(byte[] key, String text) {
        try {
            Mac mac = MAC.get();
            mac.init(new SecretKeySpec(key, mac.getAlgorithm()));
            return mac.doFinal(text.getBytes(UTF_8));
        } catch (InvalidKeyException e) {
            throw new IllegalStateException("An HMAC accepts every key", e);
        }
    }
}
