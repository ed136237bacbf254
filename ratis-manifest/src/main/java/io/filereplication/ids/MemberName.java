package io.filereplication.ids;

import java.util.Collection;
import java.util.List;
import java.util.random.RandomGenerator;
import java.util.regex.Pattern;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;

/**
 * The name of a machine, which is its entry in {@code node.peers}. The machine keeps its name for life. Its id is that
 * name until it loses its Raft log, and is generated from the name after each loss:
 *
 * <pre>
 *   name   id at the bootstrap   id after a lost disk   id after another lost disk
 *   n3     n3                    n3-k4xwz               n3-7bqtd
 * </pre>
 *
 * <p>An exact id always wins, because an id that a user has chosen can look like a generated one. For the same reason,
 * a name is never derived from an id. A list may also have a generated id as a name, so an id can have several
 * suffixes.
 */
public record MemberName(String value) {
    /** Consonants and digits, so that an id spells no word and has no ambiguous characters. */
    private static final String LETTERS = "bcdfghjkmnpqrstvwxz2456789";

    private static final int RANDOM_LETTERS = 5;
    private static final Pattern SUFFIXES = Pattern.compile("(?:-[" + LETTERS + "]{" + RANDOM_LETTERS + "})*+");

    /** Returns the name of an entry of the list. */
    public static MemberName of(RaftPeer listed) {
        return new MemberName(listed.getId().toString());
    }

    /** Generates the id that the machine takes after the loss of its log. */
    public RaftPeerId newId(RandomGenerator random) {
        StringBuilder id = new StringBuilder(value).append('-');
        for (int i = 0; i < RANDOM_LETTERS; i++) {
            id.append(LETTERS.charAt(random.nextInt(LETTERS.length())));
        }
        return RaftPeerId.valueOf(id.toString());
    }

    /** Returns true if {@code id} is this name, or could have been generated from it. */
    public boolean fits(String id) {
        return id.startsWith(value)
                && SUFFIXES.matcher(id.substring(value.length())).matches();
    }

    /**
     * Returns the members that have this name: the member with exactly this id, or else those whose ids were generated
     * from it. A member that a longer name in {@code listed} fits has that name instead.
     */
    public List<RaftPeer> among(Collection<RaftPeer> members, Collection<RaftPeer> listed) {
        List<RaftPeer> exact =
                members.stream().filter(member -> equals(of(member))).toList();
        if (!exact.isEmpty()) {
            return exact;
        }
        return members.stream()
                .filter(member -> isBestFit(member.getId().toString(), listed))
                .toList();
    }

    private boolean isBestFit(String id, Collection<RaftPeer> listed) {
        return fits(id)
                && listed.stream()
                        .map(MemberName::of)
                        .noneMatch(other -> other.value.length() > value.length() && other.fits(id));
    }

    @Override
    public String toString() {
        return value;
    }
}
