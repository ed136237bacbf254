package io.filereplication.cli;

import picocli.CommandLine.ITypeConverter;

/** Parses sizes in arguments. */
final class SizeConverter implements ITypeConverter<Long> {
    SizeConverter() {}

    @Override
    public Long convert(String value) {
        return Arguments.bytes(value);
    }
}
