package io.filereplication.cli.session;

import io.filereplication.config.SettingException;
import io.filereplication.config.SettingText;
import java.nio.file.Path;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Option;
import picocli.CommandLine.TypeConversionException;

/** The option for the node's directory, the default location of all its files. */
public final class DirectoryOption {
    @Option(
            names = {"-d", "--dir"},
            paramLabel = "DIR",
            defaultValue = "${env:FILEREPLICATION_DIR:-.}",
            converter = Converter.class,
            description = "The node's directory; default: $FILEREPLICATION_DIR, or else the working directory.")
    public Path path = Path.of(".");

    /** Shells leave {@code ~} as it is in {@code --dir=~/n1}, and service managers do so in a variable. */
    static final class Converter implements ITypeConverter<Path> {
        @Override
        public Path convert(String text) {
            try {
                return SettingText.path(Path.of(""), "--dir", text);
            } catch (SettingException e) {
                throw new TypeConversionException(e.getMessage());
            }
        }
    }
}
