package io.filereplication.beside;

import io.filereplication.beside.GroupRecord.Origin;
import io.filereplication.beside.GroupRecord.State;
import io.filereplication.beside.GroupRecord.Vote;
import io.filereplication.disk.DurableFiles;
import io.filereplication.setup.FileGroupDirectories;
import java.io.IOException;
import java.io.InputStream;
import java.io.StringReader;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Properties;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Converts a {@link GroupRecord} to the properties file {@code <group>.members} and to the text of a referral:
 *
 * <pre>
 * state=SERVING
 * index=17
 * address.n1=n1.example\:6001
 * admin.n1=
 * confirmed=true
 * history=0b6e2f6c-6f4f-4f0e-9d5b-0c5a3c1f7e21
 * last.n1=
 * change.17=1862435083
 * </pre>
 *
 * <p>The key {@code confirmed} is {@link GroupRecord#hasOwnedFiles}, and {@code unchecked} marks a record that may be
 * outdated. A file of release 0.7.0 has only the first four keys. The marker {@code <group>.joined} is a part of the
 * record too, but is a file of its own.
 */
public final class RecordFormat {
    private static final Logger LOG = LoggerFactory.getLogger(RecordFormat.class);
    private static final String ADDRESS = "address.";
    private static final String ADMIN = "admin.";
    private static final String FORMER = "former.";
    private static final String LAST = "last.";
    private static final String CHANGE = "change.";
    private static final String FOUNDER = "founder.";
    private static final String FIRST_VOTE = "first-vote.";
    private static final String WITNESS = "witness.";
    private static final String WITNESSES = "witnesses";
    private static final String REMOVAL = "removal.";
    private static final String DOUBTED = "doubted.";
    private static final String PENDING = "pending.";
    private static final String CONFIRMED = "confirmed";
    private static final String JOINED = "joined";

    private RecordFormat() {}

    /**
     * Reads the record. If the file is missing, as after release 0.6.0, or if it is damaged, the members come from the
     * file group's log. So does a history that the file lacks. Blocks.
     */
    public static GroupRecord read(FileGroupDirectories directories) throws IOException {
        Path file = directories.membersFile();
        boolean hasFiles = directories.hasLogDirectory() || directories.hasSeenEstablished();
        GroupRecord stored;
        try (InputStream in = Files.newInputStream(file)) {
            Properties properties = new Properties();
            properties.load(in);
            stored = parse(properties, hasFiles);
        } catch (NoSuchFileException | IllegalArgumentException e) {
            LOG.debug("{} is missing or damaged", file, e);
            stored = hasFiles ? ofEarlierRelease(directories.membersInLog(), true, null) : GroupRecord.NONE;
        }
        return stored.withHistory(stored.history() != null ? stored.history() : directories.historyInLog())
                .with(stored.origin()
                        .with(directories.hasJoined(), stored.origin().founders()));
    }

    /**
     * Replaces the record. A crash leaves the server as joined if either record says so, which is the cautious choice.
     *
     * @param beside the group on whose disk a new file belongs, so that neither is missing alone
     */
    public static void write(GroupRecord record, FileGroupDirectories directories, RaftGroupId beside)
            throws IOException {
        if (record.origin().hasJoined()) {
            directories.setJoined(true);
        }
        Path file = directories.membersFileBeside(beside);
        if (!record.trail().addresses().isEmpty() || Files.exists(file)) {
            DurableFiles.LOCAL.replace(file, ".new", out -> toProperties(record).store(out, null));
        }
        directories.setJoined(record.origin().hasJoined());
    }

    /** An earlier release uses each log that it has, so its record owns the files. */
    static GroupRecord ofEarlierRelease(Collection<RaftPeer> servers, boolean hasFiles, @Nullable UUID history) {
        Trail trail = new Trail(-1, Map.of(), Set.of(), null, new TreeMap<>(), Witnesses.NONE, Set.of())
                .with(servers)
                .trusting(servers);
        return new GroupRecord(State.UNUSED, trail, history, hasFiles, Origin.UNKNOWN, List.of(), Trail.EMPTY);
    }

    static String toText(GroupRecord record) throws IOException {
        StringWriter text = new StringWriter();
        withJoined(record).store(text, null);
        return text.toString();
    }

    private static Properties withJoined(GroupRecord record) {
        Properties properties = toProperties(record);
        setFlag(properties, JOINED, record.origin().hasJoined());
        return properties;
    }

    /** Throws {@link IllegalArgumentException} if the text is not a record. */
    static GroupRecord parse(String text) throws IOException {
        Properties properties = new Properties();
        properties.load(new StringReader(text));
        return parse(properties, false);
    }

    private static GroupRecord parse(Properties stored, boolean hasFiles) {
        List<GroupRecord> doubted = IntStream.range(0, GroupRecord.MAX_DOUBTED)
                .mapToObj(number -> section(stored, DOUBTED + number + "."))
                .takeWhile(section -> !section.isEmpty())
                .map(section -> parseOne(section, false))
                .toList();
        Properties pending = section(stored, PENDING);
        return parseOne(stored, hasFiles)
                .doubting(doubted)
                .withPending(pending.isEmpty() ? Trail.EMPTY : trail(pending, true));
    }

    private static GroupRecord parseOne(Properties stored, boolean hasFiles) {
        boolean knowsLast = stored.containsKey(CONFIRMED) && !flag(stored, "last-unknown");
        String history = stored.getProperty("history");
        return new GroupRecord(
                flag(stored, "left") ? State.LEFT : State.valueOf(stored.getProperty("state", "")),
                trail(stored, knowsLast),
                history == null ? null : UUID.fromString(history),
                stored.containsKey(CONFIRMED) ? flag(stored, CONFIRMED) : hasFiles,
                new Origin(
                        flag(stored, "unchecked"),
                        flag(stored, JOINED),
                        ids(stored, FOUNDER),
                        flag(stored, "returns"),
                        flag(stored, "had-returned"),
                        vote(section(stored, FIRST_VOTE))),
                List.of(),
                Trail.EMPTY);
    }

    private static Vote vote(Properties stored) {
        return new Vote(
                ids(stored, FOUNDER), Integer.parseInt(stored.getProperty("log", "0")), flag(stored, "returns"));
    }

    private static Trail trail(Properties stored, boolean knowsLast) {
        Map<RaftPeerId, Trail.Address> addresses = new LinkedHashMap<>();
        for (RaftPeerId id : ids(stored, ADDRESS)) {
            addresses.put(
                    id, new Trail.Address(stored.getProperty(ADDRESS + id, ""), stored.getProperty(ADMIN + id, "")));
        }
        return new Trail(
                Long.parseLong(stored.getProperty("index", "")),
                addresses,
                ids(stored, FORMER),
                knowsLast ? ids(stored, LAST) : null,
                changes(stored),
                witnesses(stored),
                removals(stored));
    }

    private static boolean flag(Properties stored, String key) {
        return Boolean.parseBoolean(stored.getProperty(key));
    }

    /** The properties whose keys have this prefix, without the prefix. */
    private static Properties section(Properties stored, String prefix) {
        Properties section = new Properties();
        stored.forEach((key, value) -> {
            if (key.toString().startsWith(prefix)) {
                section.setProperty(key.toString().substring(prefix.length()), value.toString());
            }
        });
        return section;
    }

    private static Set<RaftPeerId> ids(Properties stored, String prefix) {
        return section(stored, prefix).stringPropertyNames().stream()
                .map(RaftPeerId::valueOf)
                .collect(Collectors.toSet());
    }

    private static NavigableMap<Long, Integer> changes(Properties stored) {
        NavigableMap<Long, Integer> changes = new TreeMap<>();
        for (String index : section(stored, CHANGE).stringPropertyNames()) {
            changes.put(Long.parseLong(index), Integer.parseInt(stored.getProperty(CHANGE + index, "")));
        }
        return changes;
    }

    private static Set<Trail.Removal> removals(Properties stored) {
        Set<Trail.Removal> removals = new HashSet<>();
        for (String key : section(stored, REMOVAL).stringPropertyNames()) {
            String[] parts = key.split("\\.", 3);
            if (parts.length < 3) {
                throw new IllegalArgumentException("A removal needs an index, a fingerprint and a server");
            }
            for (String beginning : stored.getProperty(REMOVAL + key, "").split(",", -1)) {
                removals.add(new Trail.Removal(
                        RaftPeerId.valueOf(parts[2]),
                        Long.parseLong(parts[0]),
                        Integer.parseInt(parts[1]),
                        beginning.isEmpty() ? Trail.Removal.ANY_BEGINNING : Integer.parseInt(beginning)));
            }
        }
        return removals;
    }

    /** Release 0.8.0 and older ones trust each server that they have seen in the group. */
    private static Witnesses witnesses(Properties stored) {
        if (!flag(stored, WITNESSES)) {
            Set<RaftPeerId> current = new HashSet<>(ids(stored, ADDRESS));
            current.removeAll(ids(stored, FORMER));
            return Witnesses.NONE.withEach(current);
        }
        return new Witnesses(Stream.iterate(0, number -> number + 1)
                .map(number -> ids(stored, WITNESS + number + "."))
                .takeWhile(set -> !set.isEmpty())
                .collect(Collectors.toSet()));
    }

    private static Properties toProperties(GroupRecord record) {
        Properties stored = toProperties(record.trail());
        stored.setProperty("state", (record.state() == State.LEFT ? State.UNUSED : record.state()).name());
        stored.setProperty(CONFIRMED, Boolean.toString(record.hasOwnedFiles()));
        if (record.history() != null) {
            stored.setProperty("history", record.history().toString());
        }
        setFlag(stored, "left", record.state() == State.LEFT);
        setFlag(stored, "unchecked", record.origin().mayBeOutdated());
        setFlag(stored, "returns", record.origin().returns());
        setFlag(stored, "had-returned", record.origin().hadReturned());
        setIds(stored, FOUNDER, record.origin().founders());
        if (!record.origin().firstVote().equals(Vote.NONE)) {
            setSection(stored, FIRST_VOTE, toProperties(record.origin().firstVote()));
        }
        for (int number = 0; number < record.doubted().size(); number++) {
            setSection(
                    stored, DOUBTED + number + ".", withJoined(record.doubted().get(number)));
        }
        if (!record.pending().equals(Trail.EMPTY)) {
            setSection(stored, PENDING, toProperties(record.pending()));
        }
        return stored;
    }

    private static Properties toProperties(Vote vote) {
        Properties stored = new Properties();
        setIds(stored, FOUNDER, vote.founders());
        stored.setProperty("log", Integer.toString(vote.log()));
        setFlag(stored, "returns", vote.returns());
        return stored;
    }

    private static Properties toProperties(Trail trail) {
        Properties stored = new Properties();
        stored.setProperty("index", Long.toString(trail.index()));
        trail.addresses().forEach((id, address) -> {
            stored.setProperty(ADDRESS + id, address.raft());
            stored.setProperty(ADMIN + id, address.admin());
        });
        setFlag(stored, "last-unknown", trail.lastVoters() == null);
        setIds(stored, LAST, Objects.requireNonNullElse(trail.lastVoters(), Set.of()));
        trail.changes().forEach((index, fingerprint) -> stored.setProperty(CHANGE + index, fingerprint.toString()));
        setIds(stored, FORMER, trail.former());
        if (!trail.witnesses().equals(Witnesses.NONE.withEach(trail.current()))) {
            setFlag(stored, WITNESSES, true);
            List<Set<RaftPeerId>> sets = List.copyOf(trail.witnesses().sets());
            for (int number = 0; number < sets.size(); number++) {
                setIds(stored, WITNESS + number + ".", sets.get(number));
            }
        }
        for (Trail.Removal removal : trail.removals()) {
            stored.merge(
                    REMOVAL + removal.index() + "." + removal.fingerprint() + "." + removal.server(),
                    Integer.toString(removal.beginning()),
                    (others, one) -> others + "," + one);
        }
        return stored;
    }

    private static void setSection(Properties stored, String prefix, Properties section) {
        section.forEach((key, value) -> stored.setProperty(prefix + key, value.toString()));
    }

    private static void setFlag(Properties stored, String key, boolean value) {
        if (value) {
            stored.setProperty(key, "true");
        }
    }

    private static void setIds(Properties stored, String prefix, Set<RaftPeerId> ids) {
        ids.forEach(id -> stored.setProperty(prefix + id, ""));
    }
}
