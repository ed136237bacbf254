package io.filereplication.node.http;

import static org.awaitility.Awaitility.await;

import java.io.File;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.WebSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.ratis.thirdparty.com.google.gson.Gson;
import org.apache.ratis.thirdparty.com.google.gson.JsonElement;
import org.apache.ratis.thirdparty.com.google.gson.JsonObject;
import org.apache.ratis.thirdparty.com.google.gson.JsonParser;

/** A headless Chromium, driven over its DevTools protocol. Every wait is bounded. */
final class Browser implements AutoCloseable, WebSocket.Listener {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private final Process process;
    /** Copies the output of all of the browser's processes, and so ends with the last of them. */
    private final Process log;

    private final WebSocket socket;
    private final StringBuilder message = new StringBuilder();
    private final AtomicInteger requests = new AtomicInteger();
    private final Map<Integer, CompletableFuture<JsonObject>> responses = new ConcurrentHashMap<>();
    private final AtomicInteger loaded = new AtomicInteger();
    private final List<String> complaints = new CopyOnWriteArrayList<>();

    /** The program that {@code -Dbrowser=} names, or a Chromium or Chrome on the PATH. */
    static Optional<Path> installed() {
        String named = System.getProperty("browser");
        if (named != null) {
            return Optional.of(Path.of(named));
        }
        for (String name : List.of("chromium", "chromium-browser", "google-chrome")) {
            for (String directory : System.getenv("PATH").split(File.pathSeparator, -1)) {
                Path program = Path.of(directory, name);
                if (Files.isExecutable(program)) {
                    return Optional.of(program);
                }
            }
        }
        return Optional.empty();
    }

    /** Starts {@code program} with the new directory {@code profile}. */
    Browser(Path program, Path profile) throws IOException, InterruptedException {
        List<String> command = new ArrayList<>(List.of(
                program.toString(),
                "--headless",
                "--disable-gpu",
                "--disable-quic",
                "--disable-dev-shm-usage",
                "--no-first-run",
                "--disable-background-networking",
                "--disable-component-update",
                "--disable-sync",
                "--user-data-dir=" + profile,
                "--remote-debugging-port=0"));
        if (System.getProperty("user.name").equals("root")) {
            // Chromium refuses to start as root otherwise.
            command.add("--no-sandbox");
        }
        command.add("about:blank");
        ProcessBuilder browser = new ProcessBuilder(command).redirectErrorStream(true);
        // Chromium would leave files in these directories.
        for (String variable : List.of("HOME", "TMPDIR", "XDG_CONFIG_HOME")) {
            browser.environment().put(variable, profile.getParent().toString());
        }
        List<Process> started = ProcessBuilder.startPipeline(List.of(
                browser,
                new ProcessBuilder("cat")
                        .redirectOutput(profile.resolveSibling("browser.log").toFile())));
        process = started.get(0);
        log = started.get(1);
        Path port = profile.resolve("DevToolsActivePort");
        await().atMost(TIMEOUT)
                .until(() -> Files.exists(port) && Files.readAllLines(port).size() > 1);
        URI newPage = URI.create("http://127.0.0.1:" + Files.readAllLines(port).get(0) + "/json/new");
        HttpClient client = HttpClient.newHttpClient();
        String opened = client.send(
                        HttpRequest.newBuilder(newPage)
                                .PUT(HttpRequest.BodyPublishers.noBody())
                                .timeout(TIMEOUT)
                                .build(),
                        HttpResponse.BodyHandlers.ofString())
                .body();
        JsonObject page = JsonParser.parseString(opened).getAsJsonObject();
        socket = client.newWebSocketBuilder()
                .buildAsync(URI.create(page.get("webSocketDebuggerUrl").getAsString()), this)
                .orTimeout(TIMEOUT.toSeconds(), TimeUnit.SECONDS)
                .join();
        for (String domain : List.of("Page", "Log", "Runtime")) {
            send(domain + ".enable", Map.of());
        }
    }

    @Override
    public CompletionStage<?> onText(WebSocket from, CharSequence data, boolean isLast) {
        message.append(data);
        if (isLast) {
            JsonObject received = JsonParser.parseString(message.toString()).getAsJsonObject();
            message.setLength(0);
            if (received.has("id")) {
                responses.remove(received.get("id").getAsInt()).complete(received);
            } else {
                switch (received.get("method").getAsString()) {
                    case "Page.loadEventFired" -> loaded.incrementAndGet();
                    case "Log.entryAdded", "Runtime.exceptionThrown" -> complaints.add(received.toString());
                    default -> {
                        // Not needed.
                    }
                }
            }
        }
        from.request(1);
        return null;
    }

    private JsonObject send(String method, Map<String, Object> parameters) {
        int id = requests.incrementAndGet();
        CompletableFuture<JsonObject> response = new CompletableFuture<>();
        responses.put(id, response);
        socket.sendText(new Gson().toJson(Map.of("id", id, "method", method, "params", parameters)), true)
                .join();
        JsonObject received =
                response.orTimeout(TIMEOUT.toSeconds(), TimeUnit.SECONDS).join();
        if (!received.has("result")) {
            throw new IllegalStateException(method + ": " + received);
        }
        return received.getAsJsonObject("result");
    }

    /** Loads a page in a window of this size, in light or dark colours. */
    void show(URI page, int width, int height, boolean dark) {
        send(
                "Emulation.setDeviceMetricsOverride",
                Map.of("width", width, "height", height, "deviceScaleFactor", 1, "mobile", width < 500));
        send(
                "Emulation.setEmulatedMedia",
                Map.of("features", List.of(Map.of("name", "prefers-color-scheme", "value", dark ? "dark" : "light"))));
        int before = loaded.get();
        send("Page.navigate", Map.of("url", page.toString()));
        awaitLoad(before);
    }

    /** The number of pages loaded so far. */
    int loads() {
        return loaded.get();
    }

    /** Waits until the browser has loaded another page after the first {@code before} ones. */
    void awaitLoad(int before) {
        await().atMost(TIMEOUT).until(() -> loaded.get() > before);
    }

    /** Evaluates JavaScript in the page. */
    JsonElement evaluate(String script) {
        return send("Runtime.evaluate", Map.of("expression", script, "returnByValue", true))
                .getAsJsonObject("result")
                .get("value");
    }

    /** The visible part of the page as a PNG. */
    byte[] screenshot() {
        return Base64.getDecoder()
                .decode(send("Page.captureScreenshot", Map.of()).get("data").getAsString());
    }

    /** Errors and warnings of the browser, for example about forbidden content. */
    List<String> complaints() {
        return complaints;
    }

    /** Waits for the browser's children too: they outlive it, and write into the profile until they end. */
    @Override
    public void close() throws InterruptedException {
        List<ProcessHandle> children = process.descendants().toList();
        process.destroyForcibly();
        children.forEach(ProcessHandle::destroyForcibly);
        if (!log.waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
            log.destroyForcibly();
            throw new IllegalStateException("A process of the browser did not end within " + TIMEOUT);
        }
    }
}
