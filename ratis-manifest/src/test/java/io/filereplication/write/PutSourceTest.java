package io.filereplication.write;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.management.ThreadMXBean;
import java.lang.management.ManagementFactory;
import java.nio.ByteBuffer;
import java.nio.channels.ReadableByteChannel;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PutSourceTest {
    private static final int ENTRY_BYTES = 16 << 20;

    @Test
    void anEntryOfAZipIsNotReadIntoTheHeap(@TempDir Path directory) throws Exception {
        Path archive = directory.resolve("a.zip");
        try (FileSystem zip = FileSystems.newFileSystem(archive, Map.of("create", "true"))) {
            Files.write(zip.getPath("a"), new byte[ENTRY_BYTES]);
        }
        ThreadMXBean threads = ManagementFactory.getPlatformMXBean(ThreadMXBean.class);
        long before = threads.getCurrentThreadAllocatedBytes();

        try (FileSystem zip = FileSystems.newFileSystem(archive);
                ReadableByteChannel channel = PutSource.open(zip.getPath("a"))) {
            PutSource source = PutSource.of(zip.getPath("a"), channel);

            assertThat(source.channel().read(ByteBuffer.allocate(1))).isEqualTo(1);
            long allocated = threads.getCurrentThreadAllocatedBytes() - before;
            assertThat(allocated).isLessThan(ENTRY_BYTES);
            assertThat(source.sizeHint()).isEqualTo(ENTRY_BYTES);
        }
    }
}
