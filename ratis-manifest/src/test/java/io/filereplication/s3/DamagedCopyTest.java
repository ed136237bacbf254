package io.filereplication.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.OpenFile;
import io.filereplication.disk.Names;
import io.filereplication.plugin.EmbeddedMember;
import io.filereplication.plugin.LocalCluster;
import io.filereplication.testing.Modes;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.apache.ratis.protocol.RaftGroup;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** One of two nodes has a flipped bit in a file. The first read of it fails, and the next one gets the right bytes. */
@Tag("slow")
final class DamagedCopyTest {
    private static final Duration BOUND = Duration.ofMinutes(2);
    private static final int LARGE = 2 << 20;

    @AutoClose
    private static final LocalCluster CLUSTER = new LocalCluster();

    private static EmbeddedMember damaged;
    private static FileReplication files;
    private static S3Endpoint endpoint;

    @BeforeAll
    static void start() throws Exception {
        damaged = CLUSTER.member("n1");
        EmbeddedMember other = CLUSTER.member("n2");
        RaftGroup group = CLUSTER.group(damaged, other);
        files = CLUSTER.start(damaged.nodeBuilder(group)).files();
        CLUSTER.start(other.nodeBuilder(group));
        Path keys =
                Files.writeString(Files.createTempFile(CLUSTER.directory(), "keys", ""), Fixture.profile("owner", ""));
        InetSocketAddress address = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
        endpoint =
                CLUSTER.closeLater(S3Endpoint.newBuilder(files, address, keys).start());
    }

    private static Call call(String method, String target) {
        return new Call(endpoint.address(), Instant.now(), method, target);
    }

    private static String put(String path, int size) throws Exception {
        String content = path + "x".repeat(size - path.length());
        files.put(FilePath.of(path), CLUSTER.source(content), Attributes.NONE);
        assertThat(files.awaitLocal(FilePath.of(path), BOUND)).succeedsWithin(BOUND);
        return content;
    }

    /** Changes the last byte of a file as a disk would: the size, the time and the inode stay. */
    private static void damage(String path) throws Exception {
        Path file = damaged.files().resolve(path);
        FileTime time = Files.getLastModifiedTime(file);
        try (RandomAccessFile bytes = new RandomAccessFile(Modes.writable(file).toFile(), "rw")) {
            bytes.seek(bytes.length() - 1);
            bytes.write('y');
        }
        Files.setLastModifiedTime(file, time);
    }

    private static String putAndDamage(String path, int size) throws Exception {
        String content = put(path, size);
        damage(path);
        return content;
    }

    private static void deleteChecksums(String path) throws Exception {
        FileEntry entry = files.get(FilePath.of(path));
        // A verification stores them again, and drops them from the cache.
        assertThat(files.verify(entry, 0)).isEqualTo(FileReplication.Verified.WHOLE);
        Files.delete(
                damaged.files().resolve(Names.CHECKSUMS).resolve(entry.sha256().hex()));
    }

    private static int lastByte(String path) throws Exception {
        try (OpenFile file = files.openCurrent(FilePath.of(path), BOUND)) {
            return file.newInputStream(file.sizeBytes() - 1, 1).read();
        }
    }

    @ParameterizedTest
    @ValueSource(ints = {100, LARGE})
    void aReadOfAnOpenFile(int size) throws Exception {
        String path = "sales/open-" + size;
        putAndDamage(path, size);

        assertThatThrownBy(() -> lastByte(path)).isInstanceOf(IOException.class).hasMessageContaining("is damaged");
        assertThat(lastByte(path)).isEqualTo('x');
    }

    @ParameterizedTest
    @ValueSource(ints = {100, LARGE})
    void aGetOfARange(int size) throws Exception {
        String path = "sales/range-" + size;
        putAndDamage(path, size);

        assertThat(call("GET", "/" + path).header("range", "bytes=-3").send().status())
                .isEqualTo(503);
        assertThat(call("GET", "/" + path).header("range", "bytes=-3").send().body())
                .isEqualTo("xxx");
    }

    @Test
    void aFileWithoutChecksumsIsRepairedBeforeItsFirstRead() throws Exception {
        for (String path : List.of("sales/bare-open", "sales/bare-get", "sales/bare-source")) {
            put(path, LARGE);
            deleteChecksums(path);
            damage(path);
        }
        String id = call("POST", "/sales/bare-copy?uploads=").send().first("UploadId");
        Call copy = call("PUT", "/sales/bare-copy?partNumber=1&uploadId=" + id)
                .header("x-amz-copy-source", "/sales/bare-source")
                .header("x-amz-copy-source-range", "bytes=" + (LARGE - 3) + "-" + (LARGE - 1));

        assertThat(lastByte("sales/bare-open")).isEqualTo('x');
        assertThat(call("GET", "/sales/bare-get")
                        .header("range", "bytes=-3")
                        .send()
                        .body())
                .isEqualTo("xxx");
        assertThat(copy.send().first("ETag")).contains(Call.hash("MD5", "xxx"));
    }

    @Test
    void aGetThatHasBegunEndsEarly() throws Exception {
        String content = putAndDamage("sales/get", LARGE);

        assertThat(call("GET", "/sales/get").send().body().length()).isLessThan(LARGE);
        assertThat(call("GET", "/sales/get").send().body().equals(content)).isTrue();
    }

    @Test
    void aCopyOfARange() throws Exception {
        putAndDamage("sales/source", LARGE);
        String id = call("POST", "/sales/copy?uploads=").send().first("UploadId");
        Call copy = call("PUT", "/sales/copy?partNumber=1&uploadId=" + id)
                .header("x-amz-copy-source", "/sales/source")
                .header("x-amz-copy-source-range", "bytes=" + (LARGE - 3) + "-" + (LARGE - 1));

        assertThat(copy.send().status()).isEqualTo(503);
        assertThat(copy.send().first("ETag")).contains(Call.hash("MD5", "xxx"));
    }
}
