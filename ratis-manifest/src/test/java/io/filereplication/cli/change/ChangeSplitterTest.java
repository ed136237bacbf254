package io.filereplication.cli.change;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FilePath;
import io.filereplication.cli.session.SpoolTest;
import io.filereplication.manifest.Change;
import io.filereplication.node.control.MessageChannel;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class ChangeSplitterTest {
    private static ChangeStep put(String path) throws Exception {
        return ChangeStep.put("-", path, Map.of());
    }

    private static ChangeStep delete(String path) {
        return ChangeStep.delete(FilePath.of(path));
    }

    private static List<String> paths(ChangeSplitter splitter) throws IOException {
        return SpoolTest.all(splitter.changes()).stream()
                .flatMap(List::stream)
                .map(operation -> operation.path().value())
                .toList();
    }

    @Test
    void operationsSurviveTheFileOfASpool() throws Exception {
        List<ChangeStep> operations = List.of(
                ChangeStep.put(ChangeStep.Kind.PUT_FOUND, "/ä", 5, FilePath.of("ä/b"), Map.of("k", "v")),
                ChangeStep.delete(FilePath.of("c")).inTheWay());

        assertThat(SpoolTest.spilled(ChangeStep.CODEC, operations)).isEqualTo(operations);
    }

    @Test
    void dataComeBeforeLogsMarkersAndDeletes() throws Exception {
        try (ChangeSplitter splitter = ChangeSplitter.inSafeOrder()) {
            splitter.add(delete("old/data"));
            splitter.add(delete("old/_SUCCESS"));
            splitter.add(put("t/_SUCCESS"));
            splitter.add(put("index/segments_2"));
            splitter.add(put("t/_delta_log/0.json"));
            splitter.add(put("index/_0.cfs"));
            splitter.add(delete("t/dt").inTheWay());
            splitter.add(put("t/dt/part"));

            assertThat(paths(splitter))
                    .containsExactly(
                            "t/dt",
                            "t/dt/part",
                            "t/_delta_log/0.json",
                            "index/_0.cfs",
                            "t/_SUCCESS",
                            "index/segments_2",
                            "old/_SUCCESS",
                            "old/data");
        }
    }

    @Test
    void aListKeepsItsOrder() throws Exception {
        try (ChangeSplitter splitter = ChangeSplitter.inGivenOrder()) {
            splitter.add(put("_SUCCESS"));
            splitter.add(delete("z"));
            splitter.add(put("a"));

            assertThat(paths(splitter)).containsExactly("_SUCCESS", "z", "a");
        }
    }

    @Test
    void oneOperationAboveTheLimitMakesSeveralChanges() throws Exception {
        try (ChangeSplitter splitter = ChangeSplitter.inSafeOrder()) {
            assertThat(SpoolTest.all(splitter.changes())).isEmpty();
            for (int i = 0; i < Change.MAX_OPERATIONS; i++) {
                splitter.add(put("f" + i));
            }
            assertThat(SpoolTest.all(splitter.changes())).hasSize(1);

            splitter.add(put("_SUCCESS"));

            assertThat(SpoolTest.all(splitter.changes())).hasSize(11);
            assertThat(paths(splitter)).hasSize(Change.MAX_OPERATIONS + 1).doesNotHaveDuplicates();
        }
    }

    @Test
    void longPathsWithConditionsFitIntoAMessage() throws Exception {
        String directory = ("d".repeat(249) + "/").repeat(12);
        try (ChangeSplitter splitter = ChangeSplitter.inSafeOrder()) {
            for (int i = 0; i < 800; i++) {
                splitter.add(delete(directory + i).expecting(FilePath.of(directory + i), null));
            }

            assertThat(SpoolTest.all(splitter.changes()))
                    .map(change -> change.stream()
                            .mapToInt(operation -> operation.request().getSerializedSize())
                            .sum())
                    .hasSize(2)
                    .allMatch(bytes -> bytes < MessageChannel.MAX_MESSAGE_BYTES);
        }
    }
}
