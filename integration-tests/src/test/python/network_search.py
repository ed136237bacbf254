"""The seeded search of `network.py faults`. docs/internals/campaigns.md explains its four rules.

A seed starts three voters and a listener on the network of wire.c, and takes them through several episodes. It fixes the conditions and the
files of each episode, but not the timing, the lost packets or the winners of elections.
"""

import concurrent.futures
import contextlib
import dataclasses
import functools
import json
import math
import os
import random
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from pathlib import Path

SOURCES = Path(__file__).resolve().parents[2]
RAFT, DATA = 6001, 6002
PORT_NAMES = {RAFT: "Raft port", DATA: "data port"}
VOTERS, LISTENER = (1, 2, 3), 4
MEMBERS = (*VOTERS, LISTENER)
ANY = 0
EPISODES = 4
JAVA = ["java", "-Xmx256m", "-XX:MaxDirectMemorySize=512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"]
# The number and the size of the files that one member writes in one change.
TREES = [(1, 1024), (1, 1024), (60, 100), (300, 10), (1, 200_000)]
# With these settings, a member that misses a hundred changes needs a snapshot. An episode has too few entries for another purge, which would leave
# the member behind again by the time that its snapshot has crossed a slow link.
FREQUENT_SNAPSHOTS = {"raft.server.snapshot.auto.trigger.enabled": "true", "raft.server.snapshot.auto.trigger.threshold": 128,
                      "raft.server.log.segment.size.max": 256, "raft.server.log.preallocated.size": "4KB", "raft.server.log.purge.gap": 1,
                      "raft.server.log.purge.upto.snapshot.index": "true", "raft.server.log.purge.preservation.log.num": 0}
UNAPPLIED_ENTRIES, MAX_MISSED_CHANGES = 4, 300
# Empty files with long names enlarge that snapshot, so that it takes about 10 s at 256 kbit/s.
LONG_NAMES, SNAPSHOT_BYTES = 1000, 330_000
# The status may lag behind the network, so a wrong claim counts only if this many samples in a row have it.
WRONG_SAMPLES = 3
# Ratis counts a silent member as heard for an election timeout. These exceed the 10 s after which its entries can count as blocked.
LONG_ELECTION_TIMEOUTS = (8, 15)
# Ratis closes a server after a pause of 60 s.
PAUSE_SECONDS = (5, 15, 35)
# The data port of a joining node has this rate for this long, which is too little for the snapshot.
JOIN_MBIT, JOIN_SECONDS = 0.064, 25


def run(*words):
    return subprocess.run([str(word) for word in words], text=True, check=True, stdout=subprocess.PIPE, timeout=300).stdout


def holds_by(deadline, condition):
    while not condition():
        if time.time() > deadline:
            return False
        time.sleep(1)
    return time.time() <= deadline


def inside(member):
    return ["nsenter", f"--net=/run/netns/n{member}"]


@dataclasses.dataclass
class Rule:
    """A rule of wire.c."""
    source: int = ANY
    target: int = ANY
    port: int = ANY
    mbit: float = 0
    delay_ms: float = 0
    loss_percent: float = 0
    mtu: int = 0

    def both_ways(self):
        return [self, dataclasses.replace(self, source=self.target, target=self.source)]


@dataclasses.dataclass
class Limits:
    """The worst conditions of a seed."""
    mbit: float
    round_trip: float
    loss_percent: float
    long_election_timeout: float

    def election_timeout(self):
        """At least the rule of docs/operations.md. A full link has the queue of wire.c's rules in both directions."""
        loaded_round_trip = self.round_trip + (0.6 if self.mbit < 10 else 0)
        return max(self.long_election_timeout, 1 + 3 * loaded_round_trip + 0.4 * self.loss_percent)

    def rsync_seconds(self, trees, snapshot_bytes):
        """Estimates the copies to the three other members, and one snapshot. Under loss, TCP's rate follows the formula of Mathis et al."""
        rate = self.mbit * 1e6 / 8
        if self.loss_percent and self.round_trip:
            rate = min(rate, 3 * 1448 * 1.22 / (self.round_trip * math.sqrt(self.loss_percent / 100)))
        return 6 * self.round_trip + (snapshot_bytes + 3 * sum(count * (size + 100) for count, size in trees)) / rate


class Wire:
    def __init__(self, home):
        run("gcc", "-O2", "-o", home / "wire", SOURCES / "test/c/wire.c")
        self.process = subprocess.Popen(
            ["nice", "-n", "-10", home / "wire", "--rules", str(len(MEMBERS)), "1000", "0", "0"], stdin=subprocess.PIPE, text=True)
        holds_by(time.time() + 30, lambda: f"w{MEMBERS[-1]}" in run("ip", "link"))
        for member in MEMBERS:
            run("ip", "netns", "add", f"n{member}")
            run("ip", "link", "set", f"w{member}", "netns", f"n{member}", "name", "eth0")
            for command in ("link set lo up", "link set eth0 up", f"address add 10.77.0.{member}/24 dev eth0",
                            "route change 10.77.0.0/24 dev eth0 congctl cubic"):
                run("ip", "-n", f"n{member}", *command.split())

    def apply(self, rules):
        print("clear", *(" ".join(map(str, dataclasses.astuple(rule))) for rule in rules), sep="\n", file=self.process.stdin, flush=True)


def connections(member):
    """Returns the received bytes of each connection that `member` has opened, by its own port, the peer and the peer's port."""
    found = re.findall(r"10\.77\.0\.\d\]?:(\d+) +\S*10\.77\.0\.(\d)\]?:(\d+) .*bytes_received:(\d+)", run(*inside(member), "ss", "-tinOH"))
    return {(int(own), int(peer), int(port)): int(count) for own, peer, port, count in found if int(port) in (RAFT, DATA)}


class Commands:
    """Runs the commands of fr in one CommandServer, because a JVM for each would starve the members."""

    def __init__(self, home, jar):
        self.classes = home / "classes"
        package = "java/io/filereplication/cluster"
        run("javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-d", self.classes, "-cp", jar, "-sourcepath", SOURCES / "main/java",
            SOURCES / "main" / package / "CommandServer.java", SOURCES / "test" / package / "EmbeddedServerMain.java")
        self.process = subprocess.Popen(
            [*JAVA, "-cp", f"{jar}:{self.classes}", "io.filereplication.cluster.CommandServer"], stdout=subprocess.PIPE, text=True)
        self.port, self.password = self.process.stdout.readline().split()

    def run(self, *arguments):
        """Returns true on success, and the output."""
        with tempfile.NamedTemporaryFile("r") as output, socket.create_connection(("127.0.0.1", self.port), 300) as server:
            words = [self.password, "/dev/null", output.name, output.name, *arguments]
            server.sendall("".join(f"{word}\0" for word in [len(words), *words]).encode())
            return server.makefile().read() == "0\n", output.read()


class Cluster:
    def __init__(self, home, commands, jars, is_embedded, election_timeout, forces_snapshots):
        self.home, self.commands, self.jars, self.is_embedded = home, commands, jars, is_embedded
        self.forces_snapshots = forces_snapshots
        self.processes = {}
        self.trees = []
        self.checked_bytes = dict.fromkeys(MEMBERS, 0)
        home.mkdir()
        commands.run("secret", "generate", home / "secret")
        for member in MEMBERS:
            directory = home / f"n{member}"
            directory.mkdir(0o700)
            shutil.copy(home / "secret", directory)
            listed = MEMBERS if is_embedded or member == LISTENER else VOTERS
            settings = {"node.id": f"n{member}", "node.peers": ",".join(f"n{each}=10.77.0.{each}:{RAFT}:{DATA}" for each in listed),
                        "raft.server.rpc.timeout.min": f"{election_timeout * 1000:.0f}ms",
                        "raft.server.rpc.timeout.max": f"{election_timeout * 2000:.0f}ms"}
            if forces_snapshots:
                settings |= FREQUENT_SNAPSHOTS
            if member == LISTENER:
                settings |= {"node.role": "listener", "node.join": "true"}
            (directory / ("server.properties" if is_embedded else "node.properties")).write_text(
                "".join(f"{key}={value}\n" for key, value in settings.items()))
            self.start(member)

    def start(self, member):
        program = ["io.filereplication.cluster.EmbeddedServerMain"] if self.is_embedded else ["io.filereplication.cli.Main", "node", "--dir"]
        jar = self.jars[-1 if member == VOTERS[-1] else 0]
        with open(self.home / f"n{member}.log", "ab") as log:
            self.processes[member] = subprocess.Popen(
                [*inside(member), *JAVA, "-cp", f"{jar}:{self.commands.classes}", *program, self.home / f"n{member}"], stdout=log, stderr=log)

    def kill(self, member):
        self.processes[member].kill()
        self.processes[member].wait()

    def remove(self, member):
        """Removes a stopped member, and erases its disk, so that it joins again at its next start."""
        if not holds_by(time.time() + 120, lambda: self.command(1, "member", "remove", f"n{member}")[0]):
            raise TimeoutError(f"n{member} has not been removed: {self.command(1, 'status')[1]}")
        for path in (self.home / f"n{member}").iterdir():
            if path.is_dir():
                shutil.rmtree(path)
            elif path.name not in ("secret", "node.properties"):
                path.unlink()

    def close(self):
        for member in self.processes:
            self.kill(member)

    def command(self, member, *words):
        return self.commands.run(*words, "--dir", self.home / f"n{member}")

    def statuses(self, member, *options):
        """Returns the status of each member as `member` sees it, or nothing while it is down."""
        succeeded, output = self.command(member, "status", "--json", *options)
        return {int(each["id"][1:]): each for each in json.loads(output)["members"]} if succeeded else {}

    def status(self, member):
        return self.statuses(member, "--local").get(member, {})

    def is_ready(self, member, index):
        status = self.status(member)
        return status.get("fully_caught_up") and status["caught_up_index"] >= index

    def enlarge_manifest(self):
        source = self.home / "long-names"
        source.mkdir()
        for _ in range(LONG_NAMES):
            (source / os.urandom(125).hex()).touch()
        if not holds_by(time.time() + 180, lambda: self.command(1, "sync", source, "long-names/")[0] and self.is_well()):
            raise TimeoutError(f"The group has not written: {self.command(1, 'status')[1]}")

    def installed_snapshots(self):
        return sum(len(re.findall("has installed snapshot|the leader's snapshot .* is in place", log.read_text())) for log in self.home.glob("*.log"))

    def new_alarms(self):
        """Yields the code, the two members, the port and the line of each blocked link that has been logged since the last call."""
        for member in MEMBERS:
            with open(self.home / f"n{member}.log", "rb") as log:
                log.seek(self.checked_bytes[member])
                text = log.read().rpartition(b"\n")[0]
            self.checked_bytes[member] += len(text)
            for line in text.decode(errors="replace").splitlines():
                if found := re.search(r"n(\d) gets no log entries from n(\d)", line):
                    yield "entries_blocked", frozenset(map(int, found.groups())), RAFT, line
                elif found := re.search(r"A port is blocked: .*?\bn(\d)", line):
                    ends = frozenset((member, int(found[1])))
                    yield from (("port_blocked", ends, port, line) for port, name in PORT_NAMES.items() if name in line)

    def log_start(self, member):
        """Returns the first index in the log of the file group, which is the only group with snapshots."""
        groups = {snapshot.parents[1] for snapshot in (self.home / f"n{member}").glob("*/*/sm/snapshot.*")}
        return min((int(re.search(r"\d+", segment.name)[0]) for group in groups for segment in group.glob("current/log_*")), default=0)

    def is_well(self):
        return all(self.is_ready(member, 0) for member in MEMBERS) and self.command(1, "status", "--check")[0]


class Episode:
    """One combination of conditions, under which each voter writes one tree."""

    def __init__(self, name, cluster, limits):
        self.name, self.cluster, self.limits = name, cluster, limits
        self.random = random.Random(name)
        self.violations = []
        self.rules = []
        self.cut_off = None
        self.paused, self.pause_seconds = None, 0
        self.joins = False
        # The alarms that the fault explains, in the form of Cluster.new_alarms.
        self.causes = set()
        self.is_over = False
        # The seed chooses among roles, because it cannot choose the leader.
        self.roles = sorted(MEMBERS, key=lambda member: cluster.status(member).get("role") != "leader")
        self.trees = {voter: self.random.choice(TREES) for voter in self.roles[:3]}
        self.returning = self.random.choice([None] * (0 if cluster.forces_snapshots else 6) + self.roles[1:])
        cluster.trees += self.trees.values()
        # Finding that a leader is gone, and a split vote, each take up to the maximum election timeout.
        self.bound = (30 + 3 * limits.rsync_seconds(self.trees.values(), SNAPSHOT_BYTES if cluster.forces_snapshots else 0)
                      + 4 * limits.long_election_timeout)
        self.slow_down_links()
        faults = [lambda: "no further fault", self.break_links, self.break_links, self.break_connections, self.pause]
        self.fault = self.random.choice(faults + [self.join_slowly] * (3 if cluster.forces_snapshots and not cluster.is_embedded else 0))()

    def log(self, text):
        print(time.strftime("%T"), f"{self.name}: {text}", flush=True)

    def violated(self, text):
        self.violations.append(text)
        self.log(f"VIOLATION of {text}")

    def slow_down_links(self):
        for position, member in enumerate(self.roles):
            self.rules += Rule(member, mbit=self.limits.mbit * self.random.choice([1, 1, 4, 100])).both_ways()
            for other in self.roles[:position]:
                self.rules += Rule(member, other, delay_ms=500 * self.limits.round_trip * self.random.choice([1, 1, 0.2]),
                                   loss_percent=self.limits.loss_percent * self.random.choice([1, 1, 0])).both_ways()

    def break_links(self):
        """Drops the large packets, or all packets, between one voter and one or all other members."""
        victim = self.random.choice(self.roles[:1] * 2 + self.roles[:3])
        other = self.random.choice([ANY, ANY, *(voter for voter in self.roles[:3] if voter != victim)])
        damage = self.random.choice([{"mtu": 1400}, {"mtu": 1400}, {"mtu": 576}, {"loss_percent": 100}])
        outbound, inbound = Rule(victim, other, self.random.choice([ANY, ANY, RAFT, DATA]), **damage).both_ways()
        broken = self.random.choice([[outbound, inbound], [outbound], [inbound]])
        self.rules += broken
        self.cut_off = victim if other == ANY else None
        for peer in MEMBERS if other == ANY else [other]:
            ends = frozenset((victim, peer))
            if outbound.port != DATA:
                self.causes.add(("port_blocked", ends, RAFT))
            if outbound.port != DATA and "mtu" in damage:
                self.causes.add(("entries_blocked", ends, RAFT))
            if outbound.port != RAFT and "mtu" not in damage:
                self.causes.add(("port_blocked", ends, DATA))
        return f"{damage} on " + ", ".join(f"{rule.source or '*'}->{rule.target or '*'}:{rule.port or '*'}" for rule in broken)

    def break_connections(self):
        """Damages some of the open connections. New ones work."""
        share = self.random.choice([0.3, 0.6, 1])
        damages = [{"loss_percent": 100}, {"loss_percent": 100}, {"mtu": 1400}, {"mbit": self.limits.mbit}]
        for member in self.roles:
            for port, peer, peer_port in connections(member):
                if self.random.random() < share:
                    damage = self.random.choice(damages)
                    self.rules += Rule(member, peer, port, **damage).both_ways()
                    if peer_port == RAFT and "mbit" not in damage:
                        self.causes |= {(code, frozenset((member, peer)), RAFT) for code in ("port_blocked", "entries_blocked")}
        return f"{share:.0%} of the connections damaged"

    def pause(self):
        self.paused = self.random.choice([member for member in self.roles if member != self.returning])
        self.pause_seconds = self.random.choice(PAUSE_SECONDS)
        self.bound += self.pause_seconds
        return f"n{self.paused} is paused for {self.pause_seconds} s"

    def join_slowly(self):
        """Replaces the listener with an empty one, which needs the snapshot and all files."""
        self.returning, self.joins = LISTENER, True
        self.bound += JOIN_SECONDS + self.limits.rsync_seconds(self.cluster.trees, 0)
        return f"n{LISTENER} joins slowly"

    def run_passing_fault(self, wire):
        if self.paused:
            process = self.cluster.processes[self.paused]
            process.send_signal(signal.SIGSTOP)
            time.sleep(self.pause_seconds)
            process.send_signal(signal.SIGCONT)
        elif self.joins:
            wire.apply([*self.rules, Rule(ANY, LISTENER, DATA, mbit=JOIN_MBIT)])
            time.sleep(JOIN_SECONDS)
            wire.apply(self.rules)

    def write(self, member, directory, tree, deadline):
        """Repeats a failed change, as a client would. Returns true if it has succeeded in time."""
        count, size = tree
        source = self.cluster.home / "sources" / self.name / directory
        source.mkdir(parents=True)
        for number in range(count):
            (source / f"part-{number:05}.parquet").write_bytes(os.urandom(size))

        def attempt():
            succeeded, output = self.cluster.command(member, "sync", source, f"{self.name}/{directory}/")
            if not succeeded and member != self.cut_off:
                self.log(f"n{member} says: {output.strip()[-400:]}")
            return succeeded or self.is_over

        return holds_by(deadline, attempt)

    def unreachable(self, member):
        """Yields the source, the target and the port of each connection that the status on `member` calls impossible."""
        for other, status in self.cluster.statuses(member).items():
            for problem in status["problem_details"]:
                if problem["code"] == "member_silent" and "heard" not in problem["facts"]:
                    yield from ((member, other, port) for port in (RAFT, DATA))
                elif problem["code"] == "port_blocked" and other == member:
                    peer = int(problem["facts"]["members"][1:])
                    ends = (peer, member) if "of this node" in problem["sentence"] else (member, peer)
                    yield from ((*ends, port) for port, name in PORT_NAMES.items() if name in problem["sentence"])

    def watch_status(self, member):
        """Compares the status with the kernel's counters. Only a connection that outlasts the samples counts, so a failing handshake does not."""
        streaks = {}
        while not self.is_over:
            earlier, streaks = streaks, {}
            for source, target, port in set(self.unreachable(member)):
                for connection, received in connections(source).items():
                    if connection[1:] == (target, port):
                        length, before = earlier.get((source, connection), (0, received))
                        length = length + 1 if received > before else 0
                        streaks[source, connection] = length, received
                        if length == WRONG_SAMPLES:
                            self.violated(f"rule 3: n{source} gets bytes from n{target}:{port}, but n{member} says\n{self.describe(member)}")
                            return
            time.sleep(3)

    def check_alarms(self, causes):
        for code, ends, port, line in self.cluster.new_alarms():
            if (code, ends, port) not in causes:
                self.violated(f"rule 4: nothing has caused this {code}: {line}")

    def describe(self, member):
        return self.cluster.command(member, "status")[1][:2000]

    def check_writes(self, pool, deadline):
        writes = {voter: pool.submit(self.write, voter, f"n{voter}", tree, deadline) for voter, tree in self.trees.items()}
        writes.pop(self.cut_off, None)
        done, _ = concurrent.futures.wait(writes.values(), self.bound)
        for voter, write in writes.items():
            if write not in done or not write.result():
                self.violated(f"rule 1: n{voter} has not written\n{self.describe(voter)}")

    def check_readiness(self, pool, deadline):
        index = max(self.cluster.status(voter).get("applied_index", 0) for voter in VOTERS if voter != self.cut_off)
        members = [member for member in MEMBERS if member != self.cut_off]
        waits = {member: pool.submit(holds_by, deadline, functools.partial(self.cluster.is_ready, member, index)) for member in members}
        for member, wait in waits.items():
            if not wait.result():
                self.violated(f"rule 2: n{member} is not ready with the files up to index {index}\n{self.describe(member)}")

    def term(self):
        return max(self.cluster.status(voter).get("term", 0) for voter in VOTERS)

    def write_while_down(self):
        """Writes one change, or so many that the leader purges the entries which the returning member needs."""
        leader = self.roles[0]
        if not self.cluster.forces_snapshots:
            return self.write(leader, "missed", (20, 1024), time.time() + self.bound)
        missed = self.cluster.status(leader).get("applied_index", 0) + UNAPPLIED_ENTRIES
        for number in range(MAX_MISSED_CHANGES):
            if self.cluster.log_start(leader) > missed:
                return True
            if not self.write(leader, f"missed-{number}", (1, 10), time.time() + self.bound):
                return False
        raise AssertionError(f"n{leader} has not purged its log")

    def run(self, wire):
        self.log(f"n{self.roles[0]} leads; {self.fault}; returning: {self.returning}; trees: {self.trees}; bound: {self.bound:.0f} s")
        if self.returning:
            self.cluster.kill(self.returning)
            if not self.write_while_down():
                self.violated("rule 1: the leader has not written while one member was down")
        if self.joins:
            self.cluster.remove(self.returning)
        self.check_alarms(())
        term, snapshots = self.term(), self.cluster.installed_snapshots()
        wire.apply(self.rules)
        if self.returning:
            self.cluster.start(self.returning)
            holds_by(time.time() + 60, lambda: self.cluster.status(self.returning))
        with concurrent.futures.ThreadPoolExecutor(3 * len(MEMBERS) + 1) as pool:
            watchers = [pool.submit(self.watch_status, member) for member in MEMBERS]
            try:
                begin = time.time()
                passing = pool.submit(self.run_passing_fault, wire)
                self.check_writes(pool, begin + self.bound)
                written = time.time()
                passing.result()
                if not self.violations:
                    self.check_readiness(pool, begin + self.bound)
                self.log(f"writes {written - begin:.0f} s, readiness {time.time() - written:.0f} s more, {self.term() - term} new terms, "
                         f"{self.cluster.installed_snapshots() - snapshots} snapshots")
                self.check_alarms(self.causes)
            finally:
                self.is_over = True
                wire.apply([])
        for watcher in watchers:
            watcher.result()
        if not holds_by(time.time() + self.bound, self.cluster.is_well):
            self.violated(f"rule 2: the group is not healthy after the repair\n{self.describe(1)}")
        # TCP resumes each connection at a different time, so small messages can pass before the entries do.
        self.check_alarms(self.causes | {("entries_blocked", ends, port) for _, ends, port in self.causes})
        return not self.violations


def search(builds, seeds):
    """Returns the episodes that have violated a rule. A seed such as "7.2" runs only that episode."""
    os.environ["LC_ALL"] = "C.UTF-8"
    jars = [Path(fr).resolve().parents[1] / "lib/file-replication.jar" for fr in builds.split(",")]
    home = Path(tempfile.mkdtemp())
    print("The members' directories and logs are in", home, flush=True)
    wire, commands = Wire(home), Commands(home, jars[0])
    failed = []
    for selection in seeds:
        seed, _, only = selection.partition(".")
        choose = random.Random(seed).choice
        limits = Limits(choose([0.256, 1, 4, 100]), choose([0, 0.04, 0.2, 0.6]), choose([0, 0, 1, 5]),
                        choose([0, 0, 0, *LONG_ELECTION_TIMEOUTS]))
        is_embedded, forces_snapshots = int(seed) % 2 == 1, int(seed) % 4 >= 2
        print(f"seed {seed}: {'embedded' if is_embedded else 'stand-alone'}, {limits}, election timeout {limits.election_timeout():.1f} s", flush=True)
        with contextlib.closing(Cluster(home / selection, commands, jars, is_embedded, limits.election_timeout(), forces_snapshots)) as cluster:
            if not holds_by(time.time() + 180, cluster.is_well):
                raise TimeoutError(f"The group has not started: {cluster.command(1, 'status')[1]}")
            if forces_snapshots:
                cluster.enlarge_manifest()
            names = [selection] if only else [f"{seed}.{number}" for number in range(EPISODES)]
            failed += [name for name in names if not Episode(name, cluster, limits).run(wire)]
    if not failed:
        shutil.rmtree(home)
    return failed
