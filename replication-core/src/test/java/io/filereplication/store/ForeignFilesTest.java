package io.filereplication.store;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FilePath;
import io.filereplication.disk.FileStamp;
import org.junit.jupiter.api.Test;

final class ForeignFilesTest {
    private static final FilePath PATH = FilePath.of("a");
    private static final long INODE = 7;

    @Test
    void theAgeOfAForeignFileResetsAfterARepairOrRegistrationEvenIfItsInodeIsReused() {
        ForeignFiles files = new ForeignFiles();
        FileStamp published = new FileStamp(1, 1, 1);
        FileStamp repaired = new FileStamp(2, 2, 2);
        assertThat(files.knownFor(PATH, published, INODE, 100)).isZero();
        assertThat(files.knownFor(PATH, published, INODE, 130)).hasNanos(30);

        assertThat(files.knownFor(PATH, repaired, INODE, 200)).isZero();

        files.registrationBegun(PATH);
        assertThat(files.knownFor(PATH, repaired, INODE, 300)).isZero();
    }
}
