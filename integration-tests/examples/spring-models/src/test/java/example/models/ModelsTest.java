package example.models;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.FileChange;
import io.filereplication.FileNotLocalException;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.OpenFile;
import io.filereplication.StorageException;
import io.filereplication.client.InMemoryFileReplication;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NoSuchElementException;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests the service's logic with the library's fake, which needs no port and no secret. */
class ModelsTest {
    private final Set<String> stillArriving = new HashSet<>();
    private final FileReplication files = new InMemoryFileReplication() {
        @Override
        public OpenFile open(FilePath path) throws IOException, StorageException {
            if (stillArriving.contains(path.value())) {
                throw new FileNotLocalException(get(path).version(), "it is still arriving");
            }
            return super.open(path);
        }
    };

    @TempDir
    Path directory;

    private Models models;

    @BeforeEach
    void start() {
        models = new Models(files, directory.resolve("loaded-version"));
    }

    @Test
    void switchesWhenAllFilesHaveArrivedAndRollsBack() throws Exception {
        upload("v1", "1\n-1");
        assertThat(score()).isEqualTo(1);

        stillArriving.add("models/v2/weights");
        upload("v2", "2\n-2");
        assertThat(score()).isEqualTo(1);
        stillArriving.clear();
        assertThat(score()).isEqualTo(2);

        models.activate("v1");
        assertThat(score()).isEqualTo(1);
    }

    @Test
    void servesItsLastModelAfterARestartWhileTheNextOneIsArriving() throws Exception {
        upload("v1", "1\n-1");
        models.reload();
        stillArriving.add("models/v2/words");
        upload("v2", "2\n-2");

        start();

        assertThat(score()).isEqualTo(1);
    }

    @Test
    void aRejectedRequestLeavesTheModelAsItIs() throws Exception {
        upload("v1", "1\n-1");

        assertThatThrownBy(() -> upload("v1", "2\n-2")).isInstanceOf(ChangeRefusedException.class);
        assertThatThrownBy(() -> upload("v2", "2")).hasMessage("Found 2 words, but 1 weights");
        assertThatThrownBy(() -> upload("v2", "2\n2,5")).hasMessageStartingWith("Line 2 ");
        assertThatThrownBy(() -> upload("v/2", "2\n-2")).hasMessageStartingWith("Name the version");
        assertThatThrownBy(() -> models.activate("v2")).isInstanceOf(NoSuchElementException.class);
        assertThat(score()).isEqualTo(1);
    }

    @Test
    void loadsAVersionThatWasDeletedAndUploadedAgain() throws Exception {
        upload("v1", "666\n-1");
        assertThat(score()).isEqualTo(666);

        deleteAndUploadOnAnotherNode("v1", "1\n-1");

        assertThat(score()).isEqualTo(1);
    }

    @Test
    void servesNoDeletedModelWhileAnotherOfItsNameIsArriving() throws Exception {
        upload("v1", "666\n-1");
        assertThat(score()).isEqualTo(666);

        stillArriving.add("models/v1/weights");
        deleteAndUploadOnAnotherNode("v1", "1\n-1");
        models.reload();
        assertThat(models.loaded()).isEmpty();

        stillArriving.clear();
        assertThat(score()).isEqualTo(1);
    }

    @Test
    void keepsItsModelIfCurrentNamesNoVersion() throws Exception {
        upload("v1", "1\n-1");
        models.reload();

        for (Attributes attributes : List.of(Attributes.NONE, Attributes.of(Map.of("version", "v/2")))) {
            try (FileChange change = files.change()) {
                change.write(FilePath.of("current"), attributes, out -> {}).commit();
            }
            assertThat(score()).isEqualTo(1);
            start();
            assertThat(score()).isEqualTo(1);
        }
    }

    @Test
    void servesAnUploadAsSoonAsItReturns() throws Exception {
        upload("v1", "1\n-1");

        assertThat(models.loaded()).map(Model::version).contains("v1");
    }

    private void deleteAndUploadOnAnotherNode(String version, String weights) throws Exception {
        files.delete(FilePath.of("models/" + version + "/words"));
        files.delete(FilePath.of("models/" + version + "/weights"));
        new Models(files, directory.resolve("another-node"))
                .upload(version, "good\nbad".getBytes(UTF_8), weights.getBytes(UTF_8));
    }

    private void upload(String version, String weights) throws Exception {
        models.upload(version, "good\nbad".getBytes(UTF_8), weights.getBytes(UTF_8));
    }

    private double score() throws Exception {
        models.reload();
        return models.loaded().orElseThrow().score("a good day");
    }
}
