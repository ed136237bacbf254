package io.filereplication.cli.console;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Instant;
import java.time.ZoneId;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine.TypeConversionException;

class ArgumentCheckTest {
    private static final ZoneId BERLIN = ZoneId.of("Europe/Berlin");

    @ParameterizedTest
    @ValueSource(
            strings = {
                "2026-03-01T14:00:00Z",
                "2026-03-01t14:00z",
                "2026-03-01T15+01:00",
                "2026-03-01T15:00+01",
                "2026-03-01T15:00:00+0100",
                "2026-03-01T15:00:00,000000000+01:00",
                "2026-03-01 15:00:00.000000000+01:00",
                "2026-03-01 08:30:00 -0530",
                "2026-03-01 14:00:00 UTC",
                " 2026-03-01 14:00 GMT ",
                "Sun Mar  1 14:00:00 UTC 2026",
                "Sun Mar  1 11:00:00 -03 2026",
                "Sun Mar  1 02:00:00 PM UTC 2026",
                "Sun 01 Mar 2026 02:00:00 PM UTC",
                "Sun  1 Mar 14:00:00 GMT 2026",
                "Sun, 01 Mar 2026 15:00:00 +0100",
                "@1772373600",
                "@1772373600.000"
            })
    void theFormsOfDateAreTimes(String text) {
        assertThat(ArgumentCheck.time(text)).isEqualTo(Instant.parse("2026-03-01T14:00:00Z"));
    }

    @Test
    void anAbbreviationOfTheMachinesZoneSelectsItsOffset() {
        assertThat(ArgumentCheck.time("Sun Oct 25 02:30:00 CEST 2026", BERLIN)).isEqualTo("2026-10-25T00:30:00Z");
        assertThat(ArgumentCheck.time("Sun Oct 25 02:30:00 CET 2026", BERLIN)).isEqualTo("2026-10-25T01:30:00Z");
        assertThat(ArgumentCheck.time("@1772373600.12", BERLIN)).isEqualTo("2026-03-01T14:00:00.120Z");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "2026-03-01",
                "2026-03-01 14:00",
                "2026-03-01 14:00 CST",
                "2026-03-01 14:00 CEST",
                "2026-03-01 14:00 GMT+1",
                "2026-03-01 14:00 +0100 UTC",
                "2026-03-01 14:00 +99",
                "2026-02-30 14:00Z",
                "Mon Mar  1 14:00:00 UTC 2026",
                "1772373600",
                "@1772373600000",
                "@99999999999999999999999"
            })
    void aTimeThatNeedsAGuessIsRejected(String text) {
        assertThatThrownBy(() -> ArgumentCheck.time(text, BERLIN))
                .isInstanceOf(TypeConversionException.class)
                .hasMessageContaining("'" + text + "'");
    }
}
