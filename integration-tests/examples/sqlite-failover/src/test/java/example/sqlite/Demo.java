package example.sqlite;

import static example.sqlite.Cluster.await;
import static example.sqlite.Cluster.require;

import example.sqlite.Cluster.Member;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;

/**
 * Runs three instances as processes, each with a client that keeps writing. Deploys a new schema to one instance after
 * the other, and then kills the writer. Fails unless the remaining instances have every acknowledged note.
 */
public final class Demo {
    private static final int WRITES = 10;
    private static final long PAUSE_NANOS = 50_000_000;

    private final Cluster cluster = new Cluster("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC");
    private final List<Member> members = cluster.members;
    /** The name of each note, with the instance that has acknowledged it. */
    private final Map<String, Member> acknowledged = new ConcurrentHashMap<>();

    private volatile boolean isWriting = true;

    private Demo() throws IOException {}

    public static void main(String[] args) throws Exception {
        new Demo().run();
    }

    private void run() throws Exception {
        System.out.println("Starting three instances. Their logs are in " + cluster.directory + ".");
        List<Thread> clients = new ArrayList<>();
        for (Member member : members) {
            member.start("--schema.version=1");
            clients.add(Thread.startVirtualThread(() -> keepWriting(member)));
        }
        awaitWrites(members);
        members.getFirst().send("PUT", "notes/first", "A safe row").join();
        System.out.println(
                "Clients write on all instances. A note is " + members.getLast().get("notes/first"));

        for (Member member : members) {
            member.stop();
            member.start("--schema.version=2");
            awaitWrites(members);
            System.out.printf(
                    "Deployed version 2 to %s. A note is %s%n",
                    member.name, members.getLast().get("notes/first"));
        }

        Member writer = cluster.leader();
        writer.kill();
        awaitWrites(cluster.without(writer));
        System.out.printf("Killed the writer %s. The others keep accepting writes.%n", writer.name);

        isWriting = false;
        await("the clients", () -> clients.stream().noneMatch(Thread::isAlive));
        for (Member member : cluster.without(writer)) {
            require(names(member).containsAll(acknowledged.keySet()), member.name + " has lost notes");
            require(member.get("notes/first").contains("length"), member.name + " lacks the new column");
            System.out.printf("%s has every acknowledged note.%n", member.name);
        }
    }

    private void keepWriting(Member member) {
        for (int i = 0; isWriting; i++) {
            String name = member.name + "-" + i;
            if (member.send("PUT", "notes/" + name, name).join().status() == 200) {
                acknowledged.put(name, member);
            }
            LockSupport.parkNanos(PAUSE_NANOS);
        }
    }

    private void awaitWrites(List<Member> running) throws Exception {
        for (Member member : running) {
            long before = writesOf(member);
            await("writes on " + member.name, () -> writesOf(member) >= before + WRITES);
        }
    }

    private long writesOf(Member member) {
        return acknowledged.values().stream().filter(member::equals).count();
    }

    private static Set<String> names(Member member) throws Exception {
        Set<String> names = new HashSet<>();
        List<String> page = member.get("notes").lines().toList();
        while (names.addAll(page)) {
            page = member.get("notes?after=" + page.getLast()).lines().toList();
        }
        return names;
    }
}
