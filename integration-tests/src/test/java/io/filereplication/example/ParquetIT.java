package io.filereplication.example;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import io.filereplication.cluster.TestCluster;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.time.Duration;
import org.apache.parquet.conf.PlainParquetConfiguration;
import org.apache.parquet.example.data.Group;
import org.apache.parquet.example.data.simple.SimpleGroup;
import org.apache.parquet.hadoop.ParquetWriter;
import org.apache.parquet.hadoop.example.ExampleParquetWriter;
import org.apache.parquet.io.OutputFile;
import org.apache.parquet.io.PositionOutputStream;
import org.apache.parquet.schema.MessageType;
import org.apache.parquet.schema.MessageTypeParser;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Apache Parquet's writer writes into a change, and DuckDB reads the result on another member. */
@Tag("long")
class ParquetIT {
    private static final MessageType SALES =
            MessageTypeParser.parseMessageType("message sales { required int64 amount; }");

    @TempDir
    Path directory;

    /** Parquet's output is a stream that knows its position. */
    private static final class StreamFile extends PositionOutputStream implements OutputFile {
        private final OutputStream out;
        private long position;

        StreamFile(OutputStream out) {
            this.out = out;
        }

        @Override
        public void write(int value) throws IOException {
            out.write(value);
            position++;
        }

        @Override
        public void write(byte[] bytes, int offset, int length) throws IOException {
            out.write(bytes, offset, length);
            position += length;
        }

        @Override
        public void close() throws IOException {
            out.close();
        }

        @Override
        public long getPos() {
            return position;
        }

        @Override
        public PositionOutputStream create(long blockSizeHint) {
            return this;
        }

        @Override
        public PositionOutputStream createOrOverwrite(long blockSizeHint) {
            return this;
        }

        @Override
        public boolean supportsBlockSize() {
            return false;
        }

        @Override
        public long defaultBlockSize() {
            return 0;
        }
    }

    private static ParquetWriter<Group> parquet(OutputStream out) throws IOException {
        return ExampleParquetWriter.builder(new StreamFile(out))
                .withConf(new PlainParquetConfiguration())
                .withType(SALES)
                .build();
    }

    /** Writes the amounts from 1 to {@code rows}. */
    private static void writeSales(FileReplication files, String path, int rows) throws Exception {
        try (FileChange change = files.change()) {
            change.write(FilePath.of(path), Attributes.NONE, out -> {
                try (ParquetWriter<Group> writer = parquet(out)) {
                    for (long amount = 1; amount <= rows; amount++) {
                        writer.write(new SimpleGroup(SALES).append("amount", amount));
                    }
                }
            });
            change.commit();
        }
    }

    /** Closing the writer adds a footer, so the truncated file would even be valid. */
    private static void failAfterOneRow(OutputStream out) throws IOException {
        try (ParquetWriter<Group> writer = parquet(out)) {
            writer.write(new SimpleGroup(SALES).append("amount", 1L));
            throw new IOException("The source of the rows has failed");
        }
    }

    private static long total(FollowedViews views, Connection duckdb) throws Exception {
        try (FollowedViews.Lease lease = views.acquireCurrent(Duration.ofMinutes(2));
                PreparedStatement query = duckdb.prepareStatement("SELECT sum(amount) FROM read_parquet(?)")) {
            query.setString(1, lease.directory() + "/sales/*.parquet");
            ResultSet result = query.executeQuery();
            assertThat(result.next()).isTrue();
            return result.getLong(1);
        }
    }

    @Test
    void anotherMemberReadsEachCompleteFileDirectlyAfterItsCommit() throws Exception {
        try (TestCluster cluster = new TestCluster(directory, 3).start();
                FollowedViews views = cluster.node(3).files().follow("sales/", directory.resolve("views"));
                Connection duckdb = DriverManager.getConnection("jdbc:duckdb:")) {
            writeSales(cluster.node(1).files(), "sales/large.parquet", 200_000);
            assertThat(total(views, duckdb)).isEqualTo(20_000_100_000L);

            writeSales(cluster.node(2).files(), "sales/small.parquet", 4);
            assertThat(total(views, duckdb)).isEqualTo(20_000_100_010L);

            try (FileChange change = cluster.node(1).files().change()) {
                FilePath broken = FilePath.of("sales/broken.parquet");
                assertThatThrownBy(() -> change.write(broken, Attributes.NONE, ParquetIT::failAfterOneRow))
                        .hasMessage("The source of the rows has failed");
                change.delete(FilePath.of("sales/large.parquet")).commit();
            }
            assertThat(total(views, duckdb)).isEqualTo(10);
        }
    }
}
