package io.filereplication.manifest;

import static io.filereplication.manifest.ManifestFixture.put;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FilePath;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.Test;

/** An application's own state machine holds the manifest. */
class EmbeddedManifestTest {

    /**
     * An application's list of partitions. It grows by the application's own entries, and by changes that also put
     * files.
     */
    private static final class Partitions {
        private final List<String> partitions = new ArrayList<>();
        private final Manifest files = new Manifest(ManifestFixture.GROUP);

        void apply(long index, ByteString entry) {
            if (!LogEntries.isEntry(entry)) {
                partitions.add(entry.toStringUtf8());
                files.advanceTo(index);
            } else if (files.apply(index, entry.asReadOnlyByteBuffer()) instanceof ApplyOutcome.Applied applied) {
                applied.application().forEach(bytes -> partitions.add(bytes.toStringUtf8()));
            }
        }

        byte[] snapshot() throws IOException {
            ByteArrayOutputStream bytes = new ByteArrayOutputStream();
            DataOutputStream out = new DataOutputStream(bytes);
            out.writeUTF(String.join(" ", partitions));
            files.writeSnapshot(out);
            return bytes.toByteArray();
        }

        void load(byte[] snapshot) throws IOException {
            DataInputStream in = new DataInputStream(new ByteArrayInputStream(snapshot));
            partitions.addAll(List.of(in.readUTF().split(" ")));
            files.loadSnapshot(in);
        }
    }

    private final Partitions application = new Partitions();
    private final ManifestFixture writer = new ManifestFixture(application.files);

    private void apply(ByteString entry) {
        application.apply(application.files.appliedIndex() + 1, entry);
    }

    @Test
    void oneLogEntryChangesTheApplicationAndItsFilesTogether() throws Exception {
        apply(ByteString.copyFromUtf8("begun"));
        apply(writer.next(List.of(put("a", "x").application("merged").in(1)), 0));
        apply(ByteString.copyFromUtf8("begun-again"));

        Partitions restored = new Partitions();
        restored.load(application.snapshot());
        assertThat(restored.partitions).containsExactly("begun", "merged", "begun-again");
        assertThat(restored.files.appliedIndex()).isEqualTo(3);
        assertThat(restored.files.get(FilePath.of("a"))).isEqualTo(application.files.get(FilePath.of("a")));
        assertThat(restored.files.page(null, 10)).hasSize(1);
    }

    @Test
    void theApplicationGetsItsBytesOnceAndOnlyFromChangesThatTakeEffect() {
        ByteString entry = writer.next(
                List.of(
                        put("a", "x").application("first").in(1),
                        put("a/b", "x").application("conflict").in(1),
                        put("c", "x").application("expired").in(9),
                        put("a", "y")
                                .put("b", "x", Map.of(), ManifestFixture.version(0, 0))
                                .application("conflict too")
                                .in(1),
                        put("a", "x").application("nothing new").in(1),
                        new ManifestFixture.Draft().application("no files").in(1),
                        put("d", "x").in(1)),
                0);
        ByteString late = writer.next(List.of(put("e", "x").application("late").in(1)), 0);
        apply(entry);
        apply(entry);
        apply(late);

        assertThat(application.partitions).containsExactly("first", "nothing new", "no files");
    }

    @Test
    void foreignBytesAreNotMistakenForAnEntry() {
        assertThat(LogEntries.isEntry(ByteString.EMPTY)).isFalse();
        assertThat(LogEntries.isEntry(ByteString.copyFromUtf8("begun"))).isFalse();
        assertThat(LogEntries.isEntry(writer.next(List.of(), 0))).isTrue();
    }
}
