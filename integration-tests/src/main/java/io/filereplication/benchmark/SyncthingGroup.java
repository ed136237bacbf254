package io.filereplication.benchmark;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.TimeUnit;

/**
 * Syncthing on the hosts of a {@link ShapedNetwork}, with one folder that all share. Discovery, relays, NAT traversal,
 * upgrades and reports are off. Not thread-safe.
 */
final class SyncthingGroup implements AutoCloseable {
    private static final Duration TIMEOUT = Duration.ofMinutes(10);
    private static final long POLL_MILLIS = 20;
    private static final String API = "127.0.0.1:8384";
    private static final String CONFIGURATION = """
            <configuration version="36">
              <folder id="files" path="FOLDER" type="sendreceive" rescanIntervalS="3600" fsWatcherEnabled="false">SHARES</folder>
              DEVICES
              <gui enabled="true" tls="false"><address>API_ADDRESS</address><apikey>API_KEY</apikey></gui>
              <options>
                <listenAddress>tcp://HOST:22000</listenAddress>
                <globalAnnounceEnabled>false</globalAnnounceEnabled>
                <localAnnounceEnabled>false</localAnnounceEnabled>
                <relaysEnabled>false</relaysEnabled>
                <natEnabled>false</natEnabled>
                <stunKeepaliveStartS>0</stunKeepaliveStartS>
                <urAccepted>-1</urAccepted>
                <crashReportingEnabled>false</crashReportingEnabled>
                <autoUpgradeIntervalH>0</autoUpgradeIntervalH>
                <startBrowser>false</startBrowser>
                <reconnectionIntervalS>5</reconnectionIntervalS>
                <setLowPriority>false</setLowPriority>
              </options>
            </configuration>
            """;

    private final Workspace workspace;
    private final ShapedNetwork network;
    private final Path directory;
    private final int size;
    private final String apiKey = UUID.randomUUID().toString();
    private final List<Process> processes = new ArrayList<>();

    /** Starts Syncthing on the first {@code size} hosts, and waits until each is connected to all others. */
    SyncthingGroup(Workspace workspace, ShapedNetwork network, Path directory, int size)
            throws IOException, InterruptedException {
        this.workspace = workspace;
        this.network = network;
        this.directory = directory;
        this.size = size;
        StringBuilder shares = new StringBuilder();
        StringBuilder devices = new StringBuilder();
        for (int i = 0; i < size; i++) {
            var _ = run(i, "syncthing", "generate", "--no-default-folder", "--home=" + home(i));
            String id = run(i, "syncthing", "--device-id", "--home=" + home(i)).trim();
            shares.append("<device id=\"" + id + "\"/>");
            devices.append(
                    "<device id=\"" + id + "\"><address>tcp://" + network.address(i) + ":22000</address></device>");
        }
        for (int i = 0; i < size; i++) {
            start(i, CONFIGURATION.replace("SHARES", shares).replace("DEVICES", devices));
        }
        for (int i = 0; i < size; i++) {
            int number = i;
            await("the connections of host " + i, () -> connections(number) == size - 1);
        }
    }

    static boolean isInstalled() {
        return Alternatives.isInstalled("syncthing") && Alternatives.isInstalled("curl");
    }

    private void start(int number, String configuration) throws IOException {
        Files.createDirectories(folder(number).resolve(".stfolder"));
        Files.writeString(
                home(number).resolve("config.xml"),
                configuration
                        .replace("HOST", network.address(number))
                        .replace("API_ADDRESS", API)
                        .replace("API_KEY", apiKey)
                        .replace("FOLDER", folder(number).toString()));
        ProcessBuilder builder = new ProcessBuilder(
                        on(number, "syncthing", "serve", "--no-browser", "--no-upgrade", "--home=" + home(number)))
                .redirectErrorStream(true)
                .redirectOutput(home(number).resolve("log").toFile());
        // Otherwise the process starts a second one, which would survive it.
        builder.environment().put("STMONITORED", "yes");
        processes.add(workspace.start(builder));
    }

    private int connections(int number) throws IOException, InterruptedException {
        return request(number, "GET", "system/connections").split("\"connected\": true", -1).length - 1;
    }

    /** Writes a file on the first host. Returns the seconds from the order to scan until every host has the file. */
    double spreadSeconds(String name, long bytes) throws IOException, InterruptedException {
        FileTree.write(folder(0).resolve(name), bytes);
        long begun = System.nanoTime();
        var _ = request(0, "POST", "db/scan?folder=files");
        for (int i = 1; i < size; i++) {
            Path copy = folder(i).resolve(name);
            await(copy.toString(), () -> Files.exists(copy));
        }
        return (System.nanoTime() - begun) / 1e9;
    }

    private String request(int number, String method, String resource) throws IOException, InterruptedException {
        return run(
                number,
                "curl",
                "--silent",
                "--fail",
                "--noproxy",
                "*",
                "--retry",
                "60",
                "--retry-delay",
                "1",
                "--retry-connrefused",
                "--request",
                method,
                "--header",
                "X-API-Key: " + apiKey,
                "http://" + API + "/rest/" + resource);
    }

    @FunctionalInterface
    private interface Condition {
        boolean holds() throws IOException, InterruptedException;
    }

    private void await(String what, Condition condition) throws IOException, InterruptedException {
        long until = System.nanoTime() + TIMEOUT.toNanos();
        while (!condition.holds()) {
            if (System.nanoTime() - until > 0 || !processes.stream().allMatch(Process::isAlive)) {
                throw new IOException("Waited in vain for " + what + "; log of Syncthing on the first host: "
                        + Files.readString(home(0).resolve("log")));
            }
            TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
        }
    }

    private String run(int number, String... command) throws IOException, InterruptedException {
        return workspace.run(on(number, command), null, TIMEOUT);
    }

    private List<String> on(int number, String... command) {
        List<String> words = new ArrayList<>(network.launcher(number));
        words.addAll(List.of(command));
        return words;
    }

    private Path home(int number) {
        return directory.resolve("home-" + number);
    }

    private Path folder(int number) {
        return directory.resolve("folder-" + number);
    }

    @Override
    public void close() throws InterruptedException {
        for (Process process : processes) {
            workspace.end(process);
        }
    }
}
