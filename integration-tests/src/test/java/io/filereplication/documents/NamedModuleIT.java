package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.Jvm;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the first program of docs/node.md as a named module, with the options of docs/advanced-embedding.md. */
@Tag("long")
class NamedModuleIT {
    @TempDir
    Path directory;

    @Test
    void theRecipeGivesAControlSocketAndAWarningNamesTheMissingModule() throws Exception {
        Path secret = Files.createDirectory(directory.resolve("data")).resolve("secret");
        Files.writeString(secret, "5a".repeat(32));
        Files.setPosixFilePermissions(secret, PosixFilePermissions.fromString("rw-------"));
        compile();

        assertThat(run(documentedOptions("java")))
                .contains("has a socket: true")
                .doesNotContain("runs without the control socket");
        assertThat(directory.resolve("data/files/metrics")).isNotEmptyDirectory();

        assertThat(run(List.of("--add-reads", "your.module=ALL-UNNAMED")))
                .contains("has a socket: false", "--add-modules jdk.net");
    }

    private static List<String> documentedOptions(String tool) throws IOException {
        String options = Documents.read("docs/advanced-embedding.md").split("\n    " + tool + " ", 2)[1];
        return List.of(options.substring(0, options.indexOf(" ...")).split(" ", -1));
    }

    private void compile() throws IOException {
        String report = "System.out.println(\"has a socket: \" + Files.exists(Path.of(\"data/control.socket\")));";
        String program = Documents.blocks(Documents.root().resolve("docs/node.md"), "java")
                .get(0)
                .text()
                .replace(":6101", ":" + FreePorts.next())
                .replace(":6102", ":" + FreePorts.next())
                .replace("node.start();", "node.start(); " + report);
        Path source = Files.writeString(directory.resolve("FirstNode.java"), "package app;\n" + program);
        Path module = Files.writeString(directory.resolve("module-info.java"), "module your.module {}");
        List<String> arguments = new ArrayList<>(documentedOptions("javac"));
        arguments.addAll(List.of("-proc:none", "-cp", System.getProperty("java.class.path")));
        arguments.addAll(List.of("-d", directory.resolve("classes").toString(), source.toString(), module.toString()));
        assertThat(ToolProvider.getSystemJavaCompiler().run(null, null, null, arguments.toArray(String[]::new)))
                .isZero();
    }

    /** Returns the output of the program. */
    private String run(List<String> options) throws Exception {
        List<String> command = Jvm.command(options.toArray(String[]::new));
        command.addAll(List.of("--module-path", "classes", "--module", "your.module/app.FirstNode"));
        Path output = directory.resolve("output");
        Process process = new ProcessBuilder(command)
                .directory(directory.toFile())
                .redirectErrorStream(true)
                .redirectOutput(output.toFile())
                .start();
        try {
            assertThat(process.waitFor(3, TimeUnit.MINUTES))
                    .as("the program has ended")
                    .isTrue();
            assertThat(process.exitValue()).as(Files.readString(output)).isZero();
            return Files.readString(output);
        } finally {
            process.destroyForcibly();
        }
    }
}
