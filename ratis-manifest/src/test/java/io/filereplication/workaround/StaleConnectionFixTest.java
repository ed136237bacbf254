package io.filereplication.workaround;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetAddress;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class StaleConnectionFixTest {
    @ParameterizedTest
    @CsvSource({
        "localhost:6001, 127.0.0.12, true",
        "localhost:6001, 127.0.0.1, false",
        "[::1]:6001, ::1, false",
        "[::1]:6001, 127.0.0.1, true",
        "0.0.0.0:6001, 127.0.0.1, false"
    })
    void aPeerHasMovedIfItsNameHasOnlyOtherAddresses(String authority, String connected, boolean hasMoved)
            throws Exception {
        assertThat(StaleConnectionFix.hasMoved(authority, InetAddress.getAllByName(connected)[0]))
                .isEqualTo(hasMoved);
    }
}
