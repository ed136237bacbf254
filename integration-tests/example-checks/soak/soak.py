"""Runs the Parquet store under faults, and fails unless each answer is exact and each curve levels off.

Usage: unshare -rm python3 soak.py NEW_DIRECTORY [MINUTES]

The run has three equal cycles of faults. It needs the jars of "mvn package", and the mount namespace for a small disk.
"""

import base64
import collections
import contextlib
import csv
import http.client
import itertools
import os
import random
import re
import select
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
import traceback
from datetime import datetime, timedelta
from pathlib import Path

import curves

HERE = Path(__file__).resolve().parent
MIB = 1 << 20
HOURS_PER_CYCLE = 45
RETENTION_HOURS = 6
BATCH_SECONDS = 2
BATCH_ROWS = 200
BATCH_BYTES = 64 << 10
SMALL_DISK_BYTES = 40 * MIB
SAMPLE_SECONDS = 5
TIMEOUT_SECONDS = 180
# The hour of each fault in its cycle. n1 is never restarted, n3 has the small disk, and n4 is the read replica.
FAULTS = [(3, "fill", "n3"), (20, "kill", "n2"), (25, "freeze", "n1"), (30, "kill", "n3"), (35, "freeze", "n2"),
          (40, "kill", "n4")]
# The heap is resident from the start, so that only native memory can make the process grow.
JAVA = ["java", "-Xms128m", "-Xmx128m", "-XX:MaxDirectMemorySize=512m", "-XX:+AlwaysPreTouch", "-XX:+UseSerialGC", "-XX:MarkSweepDeadRatio=0",
        "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-XX:+ExitOnOutOfMemoryError", "-Dsun.net.httpserver.nodelay=true"]
# Each arena of glibc keeps its own freed memory, and their default number depends on the machine.
ENVIRONMENT = {**os.environ, "LC_ALL": "C.UTF-8", "MALLOC_ARENA_MAX": "2"}
# With the defaults, the trash and the Raft log would grow for a day or more.
LIMITS = {"file.replication.trash.size": "8MB", "raft.server.snapshot.auto.trigger.threshold": 600,
          "raft.server.log.segment.size.max": "64KB", "raft.server.log.preallocated.size": "64KB"}
TOTALS = "SELECT epoch_us(time), count(*), sum(value)::BIGINT FROM points GROUP BY ALL"


def require(condition, failure):
    if not condition:
        raise AssertionError(failure)


def build(directory):
    """Compiles the example against copies of the jars, so that a later build does not disturb the run."""
    example = HERE.parents[1] / "examples/parquet-store"
    versions = dict(re.findall(r"<artifactId>(.*)</artifactId>\s*<version>(.*)<", (example / "pom.xml").read_text()))
    jars = [HERE.parents[2] / f"ratis-manifest/target/ratis-manifest-{versions['ratis-manifest']}-cli.jar",
            Path.home() / ".m2/repository/org/duckdb/duckdb_jdbc/{0}/duckdb_jdbc-{0}.jar".format(versions["duckdb_jdbc"])]
    classes = shutil.copytree(example / "src/main/resources", directory / "classes")
    class_path = ":".join([str(classes), *(shutil.copy(jar, directory) for jar in jars)])
    sources = [HERE / "SoakProbe.java", *example.glob("src/**/*.java")]
    subprocess.run(["javac", "-proc:none", "-cp", class_path, "-d", classes, *sources], check=True)
    return class_path


def free_ports(count):
    with contextlib.ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


class Node:
    def __init__(self, home, port, settings, secret, class_path):
        self.name, self.home, self.port, self.class_path = home.name, home, port, class_path
        self.process = None
        self.is_disturbed = True
        (home / "data").mkdir(parents=True)
        (home / "secret").touch(0o600)
        (home / "secret").write_bytes(secret)
        settings = {**settings, "id": self.name, "http.port": port}
        (home / "store.properties").write_text("".join(f"{key}={value}\n" for key, value in settings.items()))

    def start(self):
        with open(self.home.with_suffix(".log"), "a") as log:
            self.process = subprocess.Popen(
                [*JAVA, f"-Djava.io.tmpdir={self.home}/scratch", "-cp", self.class_path, "example.store.SoakProbe", self.home],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, env=ENVIRONMENT)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.communicate()

    def send(self, method, path, body=None):
        """Returns the response, or None if the node is unavailable."""
        try:
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=12)) as connection:
                connection.request(method, path, body)
                response = connection.getresponse()
                text = response.read().decode()
        except (OSError, http.client.HTTPException):
            return None
        require(response.status in (200, 503), f"{self.name} has rejected {path}: {text}")
        return text if response.status == 200 else None

    def metric(self, name):
        found = re.search(rf"^file_replication_{name}{{.*}} (.*)", self.send("GET", "/metrics") or "", re.MULTILINE)
        return float(found[1]) if found else 0

    def probe(self, request):
        os.write(self.process.stdin.fileno(), f"{request}\n".encode())
        require(select.select([self.process.stdout], [], [], TIMEOUT_SECONDS)[0], f"{self.name} hangs")
        return int(self.process.stdout.readline())

    def disk_usage(self):
        """Returns the MiB and the inodes of the files, the trash, the views and the Raft log."""
        blocks = {}
        for parent, directories, files in itertools.chain(os.walk(self.home / "data"), os.walk(self.home / "raft")):
            for name in directories + files:
                with contextlib.suppress(FileNotFoundError):
                    stat = os.lstat(f"{parent}/{name}")
                    blocks[stat.st_dev, stat.st_ino] = stat.st_blocks
        return round(sum(blocks.values()) * 512 / MIB, 2), len(blocks)


class Soak:
    def __init__(self, directory, minutes):
        self.directory = directory
        self.hour_seconds = max(1, round(minutes * 60 / curves.CYCLES / HOURS_PER_CYCLE))
        self.retention_seconds = RETENTION_HOURS * self.hour_seconds
        self.batch_bytes = BATCH_BYTES
        # All rows of a batch have the same time, in microseconds, which identifies the batch.
        self.sent = {}
        self.acknowledged = set()
        self.counts = collections.Counter()
        self.fault = ""
        self.started = time.monotonic()
        self.ended = threading.Event()

        names, ports = ["n1", "n2", "n3", "n4"], free_ports(12)
        settings = {"voters": "n1,n2,n3", "partition.seconds": self.hour_seconds,
                    "retention.seconds": self.retention_seconds, **LIMITS,
                    **{f"{name}.{kind}": f"127.0.0.1:{ports.pop()}" for name in names for kind in ("raft", "data")}}
        secret, class_path = b"k1:" + base64.b64encode(os.urandom(32)), build(directory)
        self.nodes = {name: Node(directory / name, ports.pop(), settings, secret, class_path) for name in names}
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={SMALL_DISK_BYTES}", "small", directory / "n3/data"], check=True)

    def run(self):
        *voters, replica = self.nodes.values()
        for node in voters:
            node.start()
        for node in voters:
            self.await_recovery(node)
        self.started = time.monotonic()
        tasks = [(self.sample,), (self.produce, 0), (self.produce, 1)] + [(self.read, node) for node in [*voters[1:], replica]]
        threads = [threading.Thread(target=self.run_task, args=task, daemon=True) for task in tasks]
        for thread in threads:
            thread.start()
        replica.start()
        self.await_recovery(replica)

        for cycle in range(curves.CYCLES):
            for hour, fault, name in FAULTS:
                self.sleep((cycle * HOURS_PER_CYCLE + hour) * self.hour_seconds - self.seconds())
                self.inject(fault, self.nodes[name])
        self.sleep(curves.CYCLES * HOURS_PER_CYCLE * self.hour_seconds - self.seconds())
        for node in self.nodes.values():
            self.await_recovery(node)
        self.ended.set()
        for thread in threads:
            thread.join()
        require(not self.counts["failures"], "A check has failed; see above")
        self.log(", ".join(f"{name}: {count}" for name, count in sorted(self.counts.items())))

    def run_task(self, task, *arguments):
        try:
            task(*arguments)
        except Exception:
            traceback.print_exc()
            self.counts["failures"] += 1
            self.ended.set()

    def seconds(self):
        return time.monotonic() - self.started

    def log(self, text):
        print(f"{self.seconds():5.0f} s  {text}", flush=True)

    def sleep(self, seconds):
        require(not self.ended.wait(seconds), "A check has failed; see above")

    def await_condition(self, description, condition):
        deadline = self.seconds() + self.retention_seconds + TIMEOUT_SECONDS
        while not condition():
            require(self.seconds() < deadline, f"Timed out while waiting until {description}")
            self.sleep(0.5)
        self.log(description)

    def await_recovery(self, node):
        self.await_condition(f"{node.name} is ready and current",
                             lambda: node.send("GET", "/ready") and node.send("GET", "/health") and self.query(node))
        node.is_disturbed = False

    def inject(self, fault, node):
        require(node.process.poll() is None, f"{node.name} has exited by itself")
        self.log(f"{fault} {node.name}" + (", the leader" if node.metric("leader") else ""))
        self.fault, node.is_disturbed = fault, True
        {"kill": self.kill, "freeze": self.freeze, "fill": self.fill}[fault](node)
        self.await_recovery(node)
        self.fault = ""

    def kill(self, node):
        node.kill()
        self.sleep(min(self.hour_seconds, 20))
        node.start()

    def freeze(self, node):
        node.process.send_signal(signal.SIGSTOP)
        self.sleep(min(1.5 * self.hour_seconds, curves.FREEZE_SECONDS))
        node.process.send_signal(signal.SIGCONT)

    def fill(self, node):
        """Sends large batches until the live files exceed the disk, so that only retention can free it."""
        self.batch_bytes = min(SMALL_DISK_BYTES * 3 // self.retention_seconds + BATCH_BYTES, 8 * MIB)
        self.await_condition(f"the disk of {node.name} is full",
                             lambda: node.metric("without_room") and node.metric("manifest_bytes") > SMALL_DISK_BYTES)
        self.batch_bytes = BATCH_BYTES

    def produce(self, producer):
        """Sends each batch to random nodes, including frozen ones, until one acknowledges it."""
        for sequence in itertools.count(1):
            if self.ended.wait(BATCH_SECONDS - (self.seconds() + producer) % BATCH_SECONDS):
                return
            micros = time.time_ns() // 10**6 * 1000 + producer
            stamp = datetime(1970, 1, 1) + timedelta(microseconds=micros)
            values = random.choices(range(10**6), k=BATCH_ROWS)
            rows = "".join(f"{stamp},{os.urandom(self.batch_bytes // BATCH_ROWS // 2).hex()},{value}\n" for value in values)
            self.sent[micros] = (BATCH_ROWS, sum(values))
            deadline = self.seconds() + TIMEOUT_SECONDS
            for node in itertools.cycle(random.sample(list(self.nodes.values()), len(self.nodes))):
                if node.send("PUT", f"/batches/p{producer}/{sequence}", rows):
                    break
                self.counts["repeated batches"] += 1
                require(self.seconds() < deadline, f"No node accepts batch {sequence} of p{producer}")
                time.sleep(0.1)
            self.acknowledged.add(micros)
            self.counts["batches"] += 1

    def query(self, node):
        """Checks the node's totals of each batch. Returns the query's seconds, or None if the node is unavailable."""
        acknowledged, was_disturbed, start = self.acknowledged.copy(), node.is_disturbed, self.seconds()
        answer = node.send("POST", "/sql", TOTALS)
        elapsed = self.seconds() - start
        if answer is None:
            if not was_disturbed and not node.is_disturbed:
                self.log(f"{node.name} has not answered, although it is undisturbed")
                self.counts["unanswered queries of undisturbed nodes"] += 1
            return None
        totals = {micros: (rows, total) for micros, rows, total in (map(int, line.split()) for line in answer.splitlines())}
        for micros, found in totals.items():
            require(found == self.sent.get(micros), f"{node.name} has {found} instead of {self.sent.get(micros)} at {micros}")
        oldest_hour = (time.time() - self.retention_seconds) // self.hour_seconds
        missing = [micros for micros in acknowledged - totals.keys() if micros // 10**6 // self.hour_seconds >= oldest_hour]
        require(not missing, f"{node.name} lacks the acknowledged batches {missing}")
        self.counts["exact answers"] += 1
        return elapsed

    def read(self, node):
        while not self.ended.wait(random.uniform(1, 5)):
            self.query(node)

    def sample(self):
        with open(self.directory / "samples.csv", "w", buffering=1) as file:
            writer = None
            while not self.ended.is_set():
                row = self.measure(self.nodes["n1"])
                if not writer:
                    writer = csv.DictWriter(file, list(row), lineterminator="\n")
                    writer.writeheader()
                writer.writerow(row)

    def measure(self, node):
        """Takes about SAMPLE_SECONDS. The shortest of several times depends least on other programs."""
        queries, references, fault = [], [], ""
        for _ in range(SAMPLE_SECONDS):
            time.sleep(random.uniform(0.5, 1.3))
            fault = fault or self.fault
            queries.append(self.query(node) or float("inf"))
            references.append(node.probe("reference"))
        process = Path(f"/proc/{node.process.pid}")
        status = dict(re.findall(r"(\w+):\s+(\d+)", (process / "status").read_text()))
        row = {"seconds": round(self.seconds()), "fault": fault, "load": round(os.getloadavg()[0], 1),
               "resident_mib": round(int(status["VmRSS"]) / 1024, 1), "threads": status["Threads"],
               "descriptors": len(os.listdir(process / "fd")), "heap_mib": round(node.probe("heap") / MIB, 2),
               "query_ms": round(min(queries) * 1000, 1), "reference_ms": round(min(references) / 10**6, 1)}
        for name, member in self.nodes.items():
            row[f"disk_mib_{name}"], row[f"inodes_{name}"] = member.disk_usage()
        return row


def main(directory, minutes=45):
    directory = Path(directory).resolve()
    directory.mkdir(parents=True)
    soak = Soak(directory, float(minutes))
    try:
        soak.run()
    finally:
        for node in soak.nodes.values():
            node.kill()
    return curves.main(directory / "samples.csv", directory / "soak.svg")


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) in (2, 3) and not sys.argv[1].startswith("-") else __doc__)
