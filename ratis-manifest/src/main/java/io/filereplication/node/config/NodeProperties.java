package io.filereplication.node.config;

import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.io.IOException;
import java.io.InputStream;
import java.io.StringReader;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.StringJoiner;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads raw settings: a file of Java properties in UTF-8, or a list of {@code KEY=VALUE}. Several lines of {@link
 * NodeKeys#PEERS} are concatenated. If any other key is repeated, the last value counts, and the log has a warning.
 */
public final class NodeProperties {
    /** The default name of the file in a node's directory. */
    public static final String FILE_NAME = "node.properties";

    private static final Logger LOG = LoggerFactory.getLogger(NodeProperties.class);
    private static final String BYTE_ORDER_MARK = "\ufeff";

    private static final int MAX_BYTES = 1 << 20;

    private NodeProperties() {}

    /** Reads the settings in {@code file}. Returns an empty map if there is no file. */
    public static Map<String, String> readIfThere(Path file) throws CommandFailure {
        return Files.exists(file) ? read(file) : new TreeMap<>();
    }

    public static Map<String, String> read(Path file) throws CommandFailure {
        return read(file, LOG::warn);
    }

    static Map<String, String> read(Path file, Consumer<String> warnings) throws CommandFailure {
        Map<String, String> values = new TreeMap<>();
        try (InputStream in = Files.newInputStream(file)) {
            byte[] bytes = in.readNBytes(MAX_BYTES + 1);
            if (bytes.length > MAX_BYTES) {
                throw new CommandFailure(
                        ExitCode.USAGE,
                        "The settings file " + file
                                + " has more than 1 MiB, which is the limit: shorten it, or name another");
            }
            StringJoiner peers = new StringJoiner("\n");
            new Properties() {
                private static final long serialVersionUID = 1L;

                /** The loader calls this for each line. A plain map would forget all lines of a key but the last. */
                @Override
                public synchronized Object put(Object key, Object value) {
                    add(values, key.toString(), value.toString().strip(), file.toString(), warnings, peers);
                    return value;
                }
            }.load(new StringReader(text(bytes)));
            return withPeers(values, peers);
        } catch (NoSuchFileException e) {
            throw new CommandFailure(ExitCode.USAGE, "There is no settings file " + file + ": name another", e);
        } catch (CharacterCodingException e) {
            throw new CommandFailure(
                    ExitCode.USAGE, "The settings file " + file + " is not UTF-8 text: save it as UTF-8", e);
        } catch (IOException | IllegalArgumentException e) {
            throw new CommandFailure(
                    ExitCode.USAGE, "The settings file " + file + " cannot be read: " + e.getMessage(), e);
        }
    }

    /** Reads settings of the form {@code KEY=VALUE}. {@code option} is the option that they come from. */
    public static Map<String, String> of(String option, List<String> settings) throws CommandFailure {
        Map<String, String> values = new TreeMap<>();
        StringJoiner peers = new StringJoiner("\n");
        for (String setting : settings) {
            int sign = setting.indexOf('=');
            if (sign < 1) {
                throw new CommandFailure(ExitCode.USAGE, option + " is '" + setting + "': write KEY=VALUE");
            }
            add(values, setting.substring(0, sign), setting.substring(sign + 1), option, LOG::warn, peers);
        }
        return withPeers(values, peers);
    }

    private static Map<String, String> withPeers(Map<String, String> values, StringJoiner peers) {
        values.replace(NodeKeys.PEERS, peers.toString());
        return values;
    }

    private static void add(
            Map<String, String> values,
            String typedKey,
            String value,
            String where,
            Consumer<String> warnings,
            StringJoiner peers) {
        String key = SettingText.trimmed(typedKey);
        String before = values.put(key, value);
        if (key.equals(NodeKeys.PEERS)) {
            peers.add(value);
        } else if (before != null) {
            warnings.accept(key + " is set more than once in " + where + ": only the last value '" + value
                    + "' counts, so delete the others");
        }
    }

    /** Decodes UTF-8, or the UTF-16 of Windows editors, which begins with a byte order mark. */
    private static String text(byte[] bytes) throws CharacterCodingException {
        boolean isUtf16 = bytes.length >= 2
                && ((bytes[0] == (byte) 0xff && bytes[1] == (byte) 0xfe)
                        || (bytes[0] == (byte) 0xfe && bytes[1] == (byte) 0xff));
        Charset charset = isUtf16 ? StandardCharsets.UTF_16 : StandardCharsets.UTF_8;
        String text = charset.newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
        return text.startsWith(BYTE_ORDER_MARK) ? text.substring(1) : text;
    }
}
