package io.filereplication.snapshot;

import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.digests;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Sha256;
import io.filereplication.SnapshotId;
import io.filereplication.StorageException;
import java.nio.ByteBuffer;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * The list of a snapshot's files: its bytes never change, and nothing in a received list leads out of the snapshot's
 * directory.
 */
final class SnapshotListTest {
    private static final SnapshotId ID = new SnapshotId(3, 120);
    private static final SnapshotFile A = file("a/b");
    private static final SnapshotFile B = new SnapshotFile("ä", Sha256.OF_EMPTY, 0, "0123456789abcdef0123456789abcdef");

    private static SnapshotFile file(String name) {
        return new SnapshotFile(name, digests(bytes("x")).whole(), 1, null);
    }

    @Test
    void equalSnapshotsHaveTheseBytesInAnyOrder() throws Exception {
        byte[] list = SnapshotList.of(ID, List.of(B, A)).toBytes();

        assertThat(HexFormat.of().formatHex(list))
                .isEqualTo("4652534e41504c53" + "00000001" + "0000000000000003" + "0000000000000078" + "00000002"
                        + "0003" + "612f62" + "0000000000000001"
                        + "2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881" + "00"
                        + "0002" + "c3a4" + "0000000000000000"
                        + "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855" + "01"
                        + "0123456789abcdef0123456789abcdef" + "9ebe71b2");
        assertThat(SnapshotList.of(ID, List.of(A, B)).toBytes()).isEqualTo(list);
        assertThat(SnapshotList.parse(list)).isEqualTo(new SnapshotList(ID, List.of(A, B)));
    }

    static Stream<List<SnapshotFile>> impossible() {
        return Stream.concat(
                Stream.of(
                                "",
                                "/",
                                "/a",
                                "a/",
                                "a//b",
                                ".",
                                "..",
                                "a/..",
                                "../a",
                                "a/./b",
                                "a\0b",
                                "a\nb",
                                "x".repeat(4_097),
                                "\ud800")
                        .map(name -> List.of(file(name))),
                Stream.of(
                        List.of(file("a"), file("a")),
                        List.of(file("a"), file("a.b"), file("a/b")),
                        List.of(new SnapshotFile("a", Sha256.OF_EMPTY, -1, null)),
                        List.of(new SnapshotFile("a", digests(bytes("x")).whole(), 0, null)),
                        List.of(file("a"), new SnapshotFile("b", file("a").sha256(), 2, null)),
                        List.of(new SnapshotFile("a", file("a").sha256(), 1, "xyz")),
                        Collections.nCopies(SnapshotList.MAX_FILES + 1, file("a"))));
    }

    @ParameterizedTest
    @MethodSource("impossible")
    void anImpossibleListIsNeitherSentNorAccepted(List<SnapshotFile> files) throws Exception {
        assertThatThrownBy(() -> SnapshotList.of(ID, files)).isInstanceOf(StorageException.class);
        boolean canBeWritten = files.size() < 10
                && files.get(0).md5() == null
                && !files.get(0).name().equals("\ud800");
        if (canBeWritten) {
            byte[] list = new SnapshotList(ID, files).toBytes();
            assertThatThrownBy(() -> SnapshotList.parse(list)).isInstanceOf(StorageException.class);
        }
    }

    @Test
    void namesThatOnlyLookDangerousAreAllowed() throws Exception {
        List<SnapshotFile> files =
                List.of(file("..."), file(".a"), file("C:\\a"), file("a b"), file("x".repeat(4_096)));
        assertThat(SnapshotList.parse(SnapshotList.of(ID, files).toBytes()).files())
                .hasSize(5);
    }

    @Test
    void aListOfANewerBuildSaysSo() throws Exception {
        byte[] list = SnapshotList.of(ID, List.of(A)).toBytes();
        list[11] = 2;
        assertThatThrownBy(() -> SnapshotList.parse(sealed(list))).hasMessageContaining("upgrade this node");
    }

    /** A member sends any bytes with a valid checksum. */
    @Test
    void anyBytesAreParsedOrRefused() throws Exception {
        byte[] honest = SnapshotList.of(ID, List.of(A, B)).toBytes();
        Random random = new Random(1);
        int accepted = 0;
        for (int i = 0; i < 20_000; i++) {
            byte[] list = honest.clone();
            list[random.nextInt(12, list.length - 4)] = (byte) random.nextInt();
            try {
                SnapshotList parsed = SnapshotList.parse(sealed(list));
                assertThat(SnapshotList.of(parsed.id(), parsed.files()).toBytes())
                        .isEqualTo(list);
                accepted++;
            } catch (StorageException e) {
                assertThat(e.kind()).isEqualTo(StorageException.Kind.FAILED);
            }
        }
        assertThat(accepted).isPositive();
        assertThatThrownBy(() -> SnapshotList.parse(new byte[3])).isInstanceOf(StorageException.class);
    }

    private static byte[] sealed(byte[] list) {
        CRC32C crc = new CRC32C();
        crc.update(list, 0, list.length - Integer.BYTES);
        ByteBuffer.wrap(list).putInt(list.length - Integer.BYTES, (int) crc.getValue());
        return list;
    }
}
