package io.filereplication.cli;

import io.filereplication.node.control.Amounts;
import picocli.CommandLine.ITypeConverter;

/** Parses sizes in arguments. */
final class SizeConverter implements ITypeConverter<Long> {
    SizeConverter() {}

    @Override
    public Long convert(String value) {
        return Amounts.bytes(value);
    }
}
