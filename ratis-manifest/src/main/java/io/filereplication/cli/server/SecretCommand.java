package io.filereplication.cli.server;

import io.filereplication.cli.console.Streams;
import io.filereplication.disk.DurableFiles;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.nio.channels.Channels;
import java.nio.channels.SeekableByteChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.SecureRandom;
import java.util.Base64;
import java.util.HexFormat;
import java.util.Locale;
import java.util.Set;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "secret",
        description = "Generates the secret that the members share.",
        synopsisSubcommandLabel = "COMMAND",
        mixinStandardHelpOptions = true)
public final class SecretCommand {

    @Command(
            name = "generate",
            description = {
                "Generates a new secret, and writes it as a line ID:SECRET.",
                "Give the same file to every member. To rotate secrets without downtime: add the new line after the old one on "
                        + "all nodes, then move it to the top on all nodes, then remove the old line. See 'Rotate the secret' in the runbook."
            },
            mixinStandardHelpOptions = true)
    public static final class Generate implements Callable<Integer> {
        private final Streams streams;

        @Parameters(
                arity = "0..1",
                paramLabel = "FILE",
                description = "The file to create, which only its owner can read; default: the standard output.")
        private @Nullable Path file;

        @Option(
                names = "--id",
                paramLabel = "ID",
                defaultValue = "k1",
                description =
                        "The id of the secret. During a rotation, each secret needs its own id; default: ${DEFAULT-VALUE}.")
        private String id = "";

        @Option(
                names = "--s3",
                description =
                        "Generates a key for S3 clients instead, in the format of ~/.aws/credentials. A node reads DIR/s3-keys.")
        private boolean isForS3;

        public Generate(Streams streams) {
            this.streams = streams;
        }

        @Override
        public Integer call() throws CommandFailure {
            if (isForS3) {
                return generateS3Key();
            }
            byte[] secret = random(ClusterSecrets.MIN_SECRET_BYTES);
            try {
                // Rejects an id that a node would reject.
                var _ = ClusterSecrets.of(id, secret);
                return output(id + ":" + Base64.getEncoder().encodeToString(secret) + "\n", "new secret " + id);
            } catch (IllegalArgumentException e) {
                throw ExitCode.USAGE.because(e.getMessage() + ": choose another --id", e);
            }
        }

        private int generateS3Key() throws CommandFailure {
            String keyId = "FR" + randomHex(9).toUpperCase(Locale.ROOT);
            String profile =
                    "[default]\naws_access_key_id = " + keyId + "\naws_secret_access_key = " + randomHex(20) + "\n";
            if (file != null) {
                createDirectoryOf(file);
            }
            return output(profile, "S3 key " + keyId);
        }

        private int output(String secret, String name) throws CommandFailure {
            if (file == null) {
                streams.out().print(secret);
                streams.requireWritten();
            } else {
                write(file, secret);
                streams.result(name + " in " + file);
            }
            return ExitCode.OK.number();
        }

        /**
         * The keys belong in a node's directory, which does not exist before its first start. It is private, as the
         * node would create it.
         */
        private static void createDirectoryOf(Path file) throws CommandFailure {
            Path directory = file.getParent();
            try {
                if (directory != null && !Files.isDirectory(directory)) {
                    Files.createDirectories(
                            directory,
                            PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
                }
            } catch (IOException e) {
                throw ExitCode.FAILED.because(
                        "The directory " + directory + " cannot be made: name a file in another directory", e);
            }
        }

        /** Hexadecimal, so that the text needs no quoting in a URL or a shell. */
        private static String randomHex(int bytes) {
            return HexFormat.of().formatHex(random(bytes));
        }

        private static byte[] random(int bytes) {
            byte[] random = new byte[bytes];
            new SecureRandom().nextBytes(random);
            return random;
        }

        private static void write(Path file, String line) throws CommandFailure {
            try (SeekableByteChannel out = Files.newByteChannel(
                    file,
                    Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE),
                    PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("r--------")))) {
                Channels.newOutputStream(out).write(line.getBytes(StandardCharsets.US_ASCII));
                DurableFiles.LOCAL.syncAll(file, file.resolveSibling("."));
            } catch (FileAlreadyExistsException e) {
                throw ExitCode.USAGE.because(
                        file + " exists, and a lost secret would lock nodes out: name a new file", e);
            } catch (IOException e) {
                throw ExitCode.FAILED.because("The secret cannot be written to " + file + ": " + e.getMessage(), e);
            }
        }
    }
}
