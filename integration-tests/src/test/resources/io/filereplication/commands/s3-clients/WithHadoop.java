import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.util.Arrays;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FSDataInputStream;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;

/** Hadoop's S3A. Runs as a source file, because only the profile has Hadoop. */
class WithHadoop {
    public static void main(String[] arguments) throws IOException {
        try (FileSystem n1 = connect("N1");
                FileSystem n2 = connect("N2");
                FileSystem n3 = connect("N3")) {
            assertThat(n1.mkdirs(new Path("/job/_temporary/0"))).isTrue();
            assertThat(n1.mkdirs(new Path("/job/empty"))).isTrue();
            assertThat(n2.getFileStatus(new Path("/job/empty")).isDirectory()).isTrue();
            assertThat(names(n2, "/job/empty")).isEmpty();
            assertThat(names(n3, "/job")).containsExactlyInAnyOrder("_temporary", "empty");

            // The commit of a job: files below directory markers are renamed.
            java.nio.file.Path tree = java.nio.file.Path.of("tree");
            for (java.nio.file.Path file :
                    Files.walk(tree).filter(Files::isRegularFile).toList()) {
                try (FSDataOutputStream out = n1.create(new Path("/job/_temporary/0/" + file), false)) {
                    Files.copy(file, out);
                }
            }
            assertThat(n2.rename(new Path("/job/_temporary/0/tree"), new Path("/tree")))
                    .isTrue();
            assertThat(names(n3, "/job/_temporary/0")).isEmpty();
            assertThat(names(n3, "/tree"))
                    .containsExactlyInAnyOrder(tree.toFile().list());
            assertThat(n3.delete(new Path("/job/_temporary"), true)).isTrue();
            assertThat(n1.rename(new Path("/job"), new Path("/done"))).isTrue();
            assertThat(n2.exists(new Path("/job"))).isFalse();
            assertThat(names(n2, "/done")).containsExactly("empty");

            // A file takes the name of a deleted directory. It has more than one of S3A's parts of 64 MiB.
            Path file = new Path("/done/empty");
            byte[] large = Files.readAllBytes(tree.resolve("large"));
            assertThat(n3.delete(file, false)).isTrue();
            try (FSDataOutputStream out = n1.create(file)) {
                for (int i = 0; i < 4; i++) {
                    out.write(large);
                }
            }
            assertThat(n2.getFileStatus(file).getLen()).isEqualTo(4L * large.length);
            try (FSDataInputStream in = n3.open(file)) {
                byte[] last = new byte[large.length];
                in.readFully(3L * large.length, last);
                assertThat(Arrays.equals(last, large)).isTrue();
            }
            assertThat(n2.delete(new Path("/done"), true)).isTrue();
            assertThat(names(n1, "/")).containsExactly("tree");
        }
    }

    private static FileSystem connect(String node) throws IOException {
        Configuration settings = new Configuration();
        settings.set("fs.s3a.endpoint", System.getenv(node));
        settings.set("fs.s3a.path.style.access", "true");
        settings.set("fs.s3a.access.key", System.getenv("AWS_ACCESS_KEY_ID"));
        settings.set("fs.s3a.secret.key", System.getenv("AWS_SECRET_ACCESS_KEY"));
        settings.set("hadoop.tmp.dir", System.getenv("HOME"));
        return FileSystem.newInstance(URI.create("s3a://hadoop/"), settings);
    }

    private static String[] names(FileSystem files, String directory) throws IOException {
        return Arrays.stream(files.listStatus(new Path(directory)))
                .map(status -> status.getPath().getName())
                .toArray(String[]::new);
    }
}
