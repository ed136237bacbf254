package io.filereplication.node.config;

import io.filereplication.FileReplication;
import io.filereplication.config.NodeKeys;
import io.filereplication.config.NodeSettings;
import io.filereplication.config.SettingText;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.s3.S3Endpoint;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The settings of a stand-alone node's S3 endpoint.
 *
 * @param tlsKey null for plain HTTP, as is {@code tlsCertificate}
 */
public record S3Settings(
        InetSocketAddress address,
        List<String> domains,
        Path keys,
        @Nullable Path tlsKey,
        @Nullable Path tlsCertificate,
        boolean isInsecure) {
    /** Quotes may enclose each name or the whole list. */
    private static final Pattern OUTER_QUOTE =
            Pattern.compile("^[" + SettingText.QUOTES + "]|[" + SettingText.QUOTES + "]$");

    /** Returns null if the endpoint is off. Relative paths are below {@code home}. */
    static @Nullable S3Settings of(Path home, Map<String, String> values, Consumer<String> warnings)
            throws CommandFailure {
        String typed = NodeKeys.value(values, NodeKeys.S3);
        InetSocketAddress address =
                typed.isBlank() ? null : ProcessSettings.address(NodeKeys.S3, typed, "127.0.0.1:9000");
        if (address == null) {
            return null;
        }
        Path key = optionalPath(home, values, NodeKeys.S3_TLS_KEY, warnings);
        Path certificate = optionalPath(home, values, NodeKeys.S3_TLS_CERTIFICATE, warnings);
        if ((key == null) != (certificate == null)) {
            throw ExitCode.USAGE.because("TLS for S3 needs a key and a certificate, each as a PEM file: also set "
                    + (key == null ? NodeKeys.S3_TLS_KEY : NodeKeys.S3_TLS_CERTIFICATE));
        }
        String insecure = NodeKeys.value(values, NodeKeys.S3_INSECURE);
        Boolean isInsecure = insecure.isBlank() ? Boolean.FALSE : SettingText.flag(insecure);
        if (isInsecure == null) {
            throw ExitCode.USAGE.because(NodeKeys.S3_INSECURE + " is '" + insecure + "': write true or false");
        }
        Path keys = NodeSettings.path(home, values, NodeKeys.S3_KEYS, warnings);
        String domains = NodeKeys.value(values, NodeKeys.S3_DOMAINS);
        List<String> names = Stream.of(domains.split("[\\s,]+", -1))
                .map(name -> OUTER_QUOTE.matcher(name).replaceAll(""))
                .filter(name -> !name.isEmpty())
                .toList();
        return new S3Settings(address, names, keys, key, certificate, isInsecure);
    }

    private static @Nullable Path optionalPath(
            Path home, Map<String, String> values, String key, Consumer<String> warnings) {
        String text = NodeKeys.value(values, key);
        return text.isBlank() ? null : SettingText.path(home, key, text, warnings);
    }

    List<Path> keyFiles() {
        return tlsKey == null ? List.of(keys) : List.of(keys, tlsKey);
    }

    /** Returns the builder of an endpoint with these settings. */
    public S3Endpoint.Builder newBuilder(FileReplication files) {
        S3Endpoint.Builder builder =
                S3Endpoint.newBuilder(files, address, keys).setDomains(domains).setInsecure(isInsecure);
        return tlsKey == null || tlsCertificate == null ? builder : builder.setTls(tlsKey, tlsCertificate);
    }
}
