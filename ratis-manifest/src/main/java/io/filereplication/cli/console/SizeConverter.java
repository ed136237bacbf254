package io.filereplication.cli.console;

import picocli.CommandLine.ITypeConverter;

/** Parses sizes in arguments. */
public final class SizeConverter implements ITypeConverter<Long> {
    SizeConverter() {}

    @Override
    public Long convert(String value) {
        return Arguments.bytes(value);
    }
}
