package io.filereplication.node.config;

import io.filereplication.config.KnownSettings;
import io.filereplication.config.NodeKeys;
import io.filereplication.config.NodeSettings;
import io.filereplication.config.PeerText;
import io.filereplication.config.SettingException;
import io.filereplication.config.SettingText;
import io.filereplication.log.Reasons;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.plugin.FileReplicationConfigKeys;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The settings of {@code fr node}: those of every node, and the endpoints that only this command opens.
 *
 * @param http address for health, readiness and metrics, or null for none
 * @param s3 the S3 endpoint, or null for none
 */
public record ProcessSettings(
        NodeSettings node,
        @Nullable InetSocketAddress http,
        @Nullable S3Settings s3) {
    /** The value of {@link NodeKeys#HTTP} that disables the endpoint. */
    public static final String OFF = "off";

    static final KnownSettings KNOWN = new KnownSettings(FileReplicationConfigKeys.class);

    private static final Logger LOG = LoggerFactory.getLogger(ProcessSettings.class);
    private static final Pattern HTTP_FORM = Pattern.compile("([\\w.:%\\[\\]-]+):(\\d{1,5})");

    /**
     * Reads the settings from {@code values}. Relative paths are below {@code directory}.
     *
     * @throws CommandFailure if a setting is missing or wrong; the message names it
     */
    public static ProcessSettings of(Path directory, Map<String, String> values) throws CommandFailure {
        return of(directory, values, LOG::warn);
    }

    static ProcessSettings of(Path directory, Map<String, String> values, Consumer<String> warnings)
            throws CommandFailure {
        try {
            S3Settings s3 = S3Settings.of(directory.toAbsolutePath().normalize(), values, warnings);
            return new ProcessSettings(
                    NodeSettings.of(directory, values, KNOWN, s3 == null ? List.of() : s3.keyFiles(), warnings),
                    address(NodeKeys.HTTP, NodeKeys.value(values, NodeKeys.HTTP), NodeKeys.preset(NodeKeys.HTTP)),
                    s3);
        } catch (SettingException e) {
            throw withOptions(e);
        } catch (IOException e) {
            throw ExitCode.FAILED.because(Reasons.of(e), e);
        }
    }

    /** Adds the options and commands of {@code fr} to the library's message, which names only keys. */
    public static CommandFailure withOptions(SettingException failure) {
        String sentence = Reasons.of(failure)
                .replace(": set " + NodeKeys.MACHINE, ": use -D or the settings file to set " + NodeKeys.MACHINE)
                .replace(": set " + NodeKeys.PEERS, ": give --peer, or set " + NodeKeys.PEERS)
                .replaceFirst(": add (.*) to " + Pattern.quote(NodeKeys.PEERS) + "$", ": add --peer $1")
                .replace(NodeSettings.NEW_SECRET, "'fr secret generate'")
                .replace("set " + NodeKeys.SECRETS + " to another file", "name another file with --secrets");
        return ExitCode.USAGE.because(sentence, failure);
    }

    /** Parses an address to listen at. Returns null for {@link #OFF}. */
    static @Nullable InetSocketAddress address(String key, String text, String example) throws CommandFailure {
        String typed = SettingText.plain(text);
        if (Boolean.FALSE.equals(SettingText.flag(typed))) {
            return null;
        }
        Matcher parts = HTTP_FORM.matcher(typed);
        int port = parts.matches() ? Integer.parseInt(parts.group(2)) : -1;
        if (port < 0 || port > PeerText.MAX_PORT) {
            throw ExitCode.USAGE.because(
                    key + " is '" + text + "': write HOST:PORT, such as " + example + ", or '" + OFF + "' for none");
        }
        try {
            return new InetSocketAddress(InetAddress.getByName(parts.group(1)), port);
        } catch (UnknownHostException e) {
            // DNS may be unavailable just after a boot, so a restart may help.
            throw ExitCode.FAILED.because(
                    key + " is '" + text + "', and its host is unknown: correct it, or use an IP address", e);
        }
    }
}
