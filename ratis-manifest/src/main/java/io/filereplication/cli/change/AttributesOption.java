package io.filereplication.cli.change;

import io.filereplication.Attributes;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Option;

/** The option for the attributes of new files. */
public final class AttributesOption {
    @Option(
            names = {"-a", "--attribute"},
            paramLabel = "KEY=VALUE",
            converter = Verbatim.class,
            description = "Stores an attribute with the files, for applications to read; can be repeated.")
    private List<String> given = new ArrayList<>();

    /** Other arguments lose the escapes of a listed path, but a value may be JSON that needs them. */
    static final class Verbatim implements ITypeConverter<String> {
        @Override
        public String convert(String value) {
            return value;
        }
    }

    /** Returns the attributes by name. Rejects a name with two values. */
    public Map<String, String> all() throws CommandFailure {
        Map<String, String> attributes = new LinkedHashMap<>();
        for (String each : given) {
            int sign = each.indexOf('=');
            if (sign <= 0) {
                throw ExitCode.USAGE.because("--attribute is '" + each + "': write KEY=VALUE");
            }
            String name = each.substring(0, sign);
            String value = each.substring(sign + 1);
            String other = attributes.putIfAbsent(name, value);
            if (other != null && !other.equals(value)) {
                throw ExitCode.USAGE.because("--attribute gives '" + name + "' two values, '" + other + "' and '"
                        + value + "': give each name once");
            }
        }
        return attributes;
    }

    /** Like {@link #all}, but also checks the limits of attributes. */
    public Attributes checked() throws CommandFailure {
        try {
            return Attributes.of(all());
        } catch (IllegalArgumentException e) {
            throw ExitCode.USAGE.because(String.valueOf(e.getMessage()), e);
        }
    }
}
