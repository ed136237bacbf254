package io.filereplication.shipping;

import static io.filereplication.shipping.SnapshotDirectories.withoutDots;

import io.filereplication.StorageException;
import io.filereplication.snapshot.SnapshotStore.OwnFile;
import java.io.File;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.apache.ratis.server.storage.FileInfo;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.util.MD5FileUtil;

/** Finds the files that a state machine names in {@code getLatestSnapshot()}. */
final class NamedFiles {
    private static final Pattern NUMBER = Pattern.compile("[0-9]+");

    private NamedFiles() {}

    /**
     * Returns the files with their names below {@code directory}, the state machine's absolute snapshot directory.
     *
     * @throws StorageException if there are none, or if they are not below the directory
     */
    static List<OwnFile> of(SnapshotInfo info, Path directory) throws StorageException {
        List<FileInfo> named = info.getFiles();
        if (named == null || named.isEmpty()) {
            throw new StorageException(
                    "getLatestSnapshot() names no files. If the state machine fetches its data in"
                            + " notifyInstallSnapshotFromLeader, set raft.server.log.appender.install.snapshot.enabled to false");
        }
        Path base = base(info, named, directory);
        Map<String, OwnFile> files = new LinkedHashMap<>();
        for (FileInfo file : named) {
            Path path = withoutDots(base.resolve(file.getPath()));
            if (!path.startsWith(directory)) {
                throw new StorageException(path + " is not below " + directory
                        + ": return the directory of the snapshots from getStateMachineStorage().getSnapshotDir()");
            }
            String name = directory.relativize(path).toString();
            String digest =
                    file.getFileDigest() == null ? null : file.getFileDigest().toString();
            files.put(name, new OwnFile(name, path, digest));
            // Ratis leaves a .md5 file beside each installed file, so a state machine may need one that it does not
            // name.
            Path md5 = Path.of(path + MD5FileUtil.MD5_SUFFIX);
            if (digest == null && Files.isRegularFile(md5)) {
                files.putIfAbsent(name + MD5FileUtil.MD5_SUFFIX, new OwnFile(name + MD5FileUtil.MD5_SUFFIX, md5, null));
            }
        }
        return List.copyOf(files.values());
    }

    /**
     * The directory to which relative names refer. That is the working directory if the names then lead into the
     * snapshot directory. Otherwise exactly one of these must have all files: the snapshot directory, its parent, and
     * its subdirectories with this snapshot's position in their names.
     */
    private static Path base(SnapshotInfo info, List<FileInfo> named, Path directory) throws StorageException {
        List<Path> relative = named.stream()
                .map(FileInfo::getPath)
                .filter(path -> !path.isAbsolute())
                .toList();
        Path working = Path.of("").toAbsolutePath();
        if (relative.stream().allMatch(path -> withoutDots(path).startsWith(directory))) {
            return working;
        }
        List<Path> bases =
                new ArrayList<>(List.of(directory, directory.resolve("..").normalize()));
        File[] children = directory.toFile().listFiles((in, name) -> namesPosition(name, info));
        for (File child : children == null ? new File[0] : children) {
            bases.add(child.toPath());
        }
        bases.removeIf(base -> !relative.stream()
                .map(path -> withoutDots(base.resolve(path)))
                .allMatch(path -> path.startsWith(directory) && Files.isRegularFile(path)));
        if (bases.size() != 1) {
            throw new StorageException("getLatestSnapshot() has relative names such as " + relative.get(0) + ", which "
                    + (bases.isEmpty()
                            ? "are neither in " + directory
                                    + " nor in a subdirectory that is named after the term and the index"
                            : "are in each of " + bases)
                    + ": return absolute paths");
        }
        return bases.get(0);
    }

    /**
     * Returns true for names such as {@code 3_120}, {@code snapshot.3_120_1700000000} and {@code checkpoint-0000120}.
     */
    private static boolean namesPosition(String name, SnapshotInfo info) {
        List<String> numbers = new ArrayList<>(NUMBER.matcher(name)
                .results()
                .map(number -> number.group().replaceFirst("^0+(?=.)", ""))
                .toList());
        return numbers.remove(Long.toString(info.getIndex()))
                && (numbers.isEmpty() || numbers.contains(Long.toString(info.getTerm())));
    }
}
