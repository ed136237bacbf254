"""Runs real nodes in network namespaces, breaks their network, and watches what writers experience.

Usage: network.py faults   FR SEED...      searches combinations of slow, lossy and broken links; see network_search.py
       network.py firewall FR [FAULT...]   checks the two promises below under each fault; see FAULTS
       network.py failover FR...           measures the pause of writes when the leader is lost; several builds take turns
       network.py overload FR              starves, overloads and partitions the nodes, and checks that they recover

FR is the path of bin/fr. Two paths with a comma give the second build to n3. Needs root, iproute2, nftables and gcc; overload also needs the
cgroup controller cpu. The program runs in new namespaces, so its links, rules and processes end with it, and it can reach no other host.

The promises: whenever a quorum can reach each other in both directions, a put on each of them succeeds within BOUND seconds. Whenever
puts fail, `status --check` fails somewhere.
"""

import concurrent.futures
import contextlib
import hashlib
import hmac
import http.client
import itertools
import os
import re
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from datetime import datetime
from pathlib import Path

sys.dont_write_bytecode = True
import network_search

RAFT, DATA, HTTP, S3 = 6001, 6002, 6003, 6004
NODES = (1, 2, 3)
BOUND = int(os.environ.get("BOUND", 15))
RUNS = int(os.environ.get("RUNS", 3))
OVERLOAD = float(os.environ.get("OVERLOAD", 2))
ACCESS_KEY, SECRET_KEY = "campaign", os.urandom(20).hex()
# Ratis logs each election with its time.
JAVA_OPTIONS = "-Xmx256m -XX:MaxDirectMemorySize=512m -XX:+UseSerialGC -Dorg.slf4j.simpleLogger.log.org.apache.ratis.server.RaftServer$Division=info"
NAMES = itertools.count()


class Violation(Exception):
    pass


def require(condition, what):
    if not condition:
        raise Violation(what)


def run(*words, text=None):
    return subprocess.run([str(word) for word in words], input=text, text=True, check=True, stdout=subprocess.PIPE, timeout=120).stdout


def until(what, condition, seconds):
    """Returns the time that it took."""
    begin = time.time()
    while not condition():
        require(time.time() - begin < seconds, f"not within {seconds} s: {what}")
        time.sleep(0.1)
    return time.time() - begin


def address(node):
    return f"10.0.0.{node}"


def request(node, port, method, path, body=b"", headers=None, timeout=5):
    """Returns the status, or 0 if no reply came, and the body."""
    try:
        with contextlib.closing(http.client.HTTPConnection(address(node), port, timeout=timeout)) as connection:
            connection.request(method, path, body, headers or {})
            response = connection.getresponse()
            return response.status, response.read().decode(errors="replace")
    except (OSError, http.client.HTTPException) as e:
        return 0, repr(e)


def put(node, path=None, timeout=90):
    """Puts a new object of 1 KiB, or makes the bucket `path`."""
    body = b"" if path else os.urandom(1024)
    path = path or f"/files/{next(NAMES)}"
    date = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    headers = {"host": f"{address(node)}:{S3}", "x-amz-content-sha256": hashlib.sha256(body).hexdigest(), "x-amz-date": date}
    lines = ["PUT", path, "", *(f"{name}:{value}" for name, value in headers.items()), "", ";".join(headers), headers["x-amz-content-sha256"]]
    scope = [date[:8], "us-east-1", "s3", "aws4_request"]
    signature = f"AWS4{SECRET_KEY}".encode()
    for text in *scope, "\n".join(["AWS4-HMAC-SHA256", date, "/".join(scope), hashlib.sha256("\n".join(lines).encode()).hexdigest()]):
        signature = hmac.digest(signature, text.encode(), "sha256")
    authorization = f"AWS4-HMAC-SHA256 Credential={ACCESS_KEY}/{'/'.join(scope)},SignedHeaders={';'.join(headers)},Signature={signature.hex()}"
    return request(node, S3, "PUT", path, body, headers | {"authorization": authorization}, timeout)


class Writers:
    """One writer on each of some nodes. `done` has the node, the begin, the end, the status and the reply of each put."""

    def __init__(self, nodes, pause):
        self.done = []
        self.stop = threading.Event()
        self.threads = [threading.Thread(target=self.write, args=(node, pause), daemon=True) for node in nodes]

    def write(self, node, pause):
        while not self.stop.wait(pause):
            begin = time.time()
            status, reply = put(node)
            self.done.append((node, begin, time.time(), status, reply))

    def acknowledged(self, node, after):
        """The end of each successful put that began after the given time."""
        return [end for at, begin, end, status, _ in list(self.done) if at == node and begin >= after and status == 200]

    def longest_pause(self, node, after):
        ends = [end for end in self.acknowledged(node, 0) if end > after]
        return max(b - a for a, b in zip([after] + ends, ends + [time.time()]))

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *failure):
        self.stop.set()


class Group:
    """Nodes n1 to n3 on one switch. They use TLS from the secret, which is the default."""

    def __init__(self, stack, builds):
        first, _, last = builds.partition(",")
        self.fr = {1: first, 2: first, 3: last or first}
        self.home = Path(tempfile.mkdtemp())
        self.processes = {}
        stack.push(self.close)
        run(first, "secret", "generate", self.home / "secret")
        peers = ",".join(f"n{node}={address(node)}:{RAFT}:{DATA}" for node in NODES)
        for node in NODES:
            directory = self.home / f"n{node}"
            directory.mkdir(0o700)
            shutil.copy(self.home / "secret", directory)
            (directory / "s3-keys").touch(0o600)
            (directory / "s3-keys").write_text(f"[default]\naws_access_key_id={ACCESS_KEY}\naws_secret_access_key={SECRET_KEY}\n")
            (directory / "node.properties").write_text(
                f"node.id=n{node}\nnode.peers={peers}\nnode.http={address(node)}:{HTTP}\nnode.s3={address(node)}:{S3}\nnode.s3.insecure=true\n")
            self.start(node)
        self.await_well()

    def start(self, node):
        with open(self.home / f"n{node}.log", "ab") as log:
            self.processes[node] = subprocess.Popen(
                ["nsenter", f"--net=/run/netns/n{node}", self.fr[node], "node", "--dir", self.home / f"n{node}"],
                stdout=log, stderr=log, env=os.environ | {"JDK_JAVA_OPTIONS": JAVA_OPTIONS})

    def close(self, failure, *details):
        for process in self.processes.values():
            process.kill()
            process.wait()
        heal()
        if failure:
            print("The nodes' directories and logs are in", self.home)
        else:
            shutil.rmtree(self.home)

    def await_well(self):
        until("all nodes are ready", lambda: all(request(node, HTTP, "GET", "/ready")[0] == 200 for node in NODES), 180)
        until("the bucket exists", lambda: put(1, "/files")[0] in (200, 409), 60)
        until("each node takes a put", lambda: all(put(node)[0] == 200 for node in NODES), 60)
        until("status --check succeeds", lambda: self.status(1).returncode == 0, 60)

    def status(self, node):
        return self.command(node, "status", "--check")

    def command(self, node, *words):
        return subprocess.run([self.fr[node], *words, "--dir", self.home / f"n{node}"], capture_output=True, text=True, timeout=120)

    def elections(self, after=0):
        """The time and the winner of each election, in the order of the terms. A slow node may log its victory after its successor."""
        won = sorted((int(term), datetime.fromisoformat(stamp).timestamp(), node) for node in NODES
                     for stamp, term in re.findall(r"^(\S+) .* at term (\d+) for becomeLeader", (self.home / f"n{node}.log").read_text(), re.M))
        return [(at, node) for _, at, node in won if at >= after]

    def roles(self):
        """The leader, then the followers."""
        leader = self.elections()[-1][1]
        return leader, *(node for node in NODES if node != leader)


def block(source, target, ports=(RAFT, DATA), verdict="drop"):
    """Blocks the connections that `source` opens to `target`, also the established ones."""
    rule = f"ip saddr {address(source)} tcp dport {{ {', '.join(map(str, ports))} }} {verdict}"
    run("nsenter", f"--net=/run/netns/n{target}", "nft", "-f", "-",
        text=f"table ip faults {{\n chain input {{\n type filter hook input priority 0\n {rule}\n }}\n}}\n")


def cut(a, b, ports=(RAFT, DATA)):
    block(a, b, ports)
    block(b, a, ports)


def heal():
    for node in NODES:
        run("nsenter", f"--net=/run/netns/n{node}", "nft", "flush", "ruleset")


def flap(a, b, stop):
    for down, up in itertools.cycle([(1, 1), (6, 2), (3, 1)]):
        cut(a, b)
        stop.wait(down)
        heal()
        if stop.wait(up):
            return


# Each fault gets the leader and the followers. It returns the nodes that are in a quorum, and the nodes that may lead in the end.
FAULTS = {
    "leader-drops": lambda l, f, g: (block(f, l), block(g, l)) and ((f, g), (f, g)),
    "leader-refuses": lambda l, f, g: [block(node, l, verdict="reject with tcp reset") for node in (f, g)] and ((f, g), (f, g)),
    "leader-raft-port": lambda l, f, g: (block(f, l, [RAFT]), block(g, l, [RAFT])) and ((f, g), (f, g)),
    "leader-data-port": lambda l, f, g: (block(f, l, [DATA]), block(g, l, [DATA])) and ((f, g), (f, g)),
    "follower-data-port": lambda l, f, g: (cut(l, f, [DATA]), cut(g, f, [DATA])) and ((l, g), (l,)),
    "all-data-ports": lambda l, f, g: (cut(l, f, [DATA]), cut(l, g, [DATA]), cut(f, g, [DATA])) and ((), (l,)),
    "one-direction": lambda l, f, g: (block(f, l),) and ((l, f, g), (g,)),
    "one-link": lambda l, f, g: (cut(l, f),) and ((l, f, g), (g,)),
    "follower-cut-off": lambda l, f, g: (cut(l, f), cut(g, f)) and ((l, g), (l,)),
    "all-links": lambda l, f, g: (cut(l, f), cut(l, g), cut(f, g)) and ((), (l, f, g)),
    "flapping-link": lambda l, f, g: ((l, f, g), (l, f, g)),
}


def faults(builds, *seeds):
    failed = network_search.search(builds, seeds or [str(int(time.time()))])
    require(not failed, f"see the episodes {' '.join(failed)}")


def firewall(builds, *names):
    with contextlib.ExitStack() as stack:
        group = Group(stack, builds)
        for name in names or FAULTS:
            check_fault(group, name)
            heal()
            begin = time.time()
            until("each node takes a put", lambda: all(put(node)[0] == 200 for node in NODES), 120)
            took = time.time() - begin
            group.await_well()
            print(f"  puts succeed {took:.1f} s after the repair, and status --check after {time.time() - begin:.1f} s", flush=True)
            require(took <= BOUND, f"a node took no put for more than {BOUND} s after the repair")


def check_fault(group, name):
    leader, first, second = group.roles()
    with Writers(NODES, 0.2) as writers:
        begin = time.time()
        quorum, leaders = FAULTS[name](leader, first, second)
        flapping = threading.Thread(target=flap, args=(leader, first, writers.stop), daemon=True)
        if name == "flapping-link":
            flapping.start()
        time.sleep(2 * BOUND)
        pauses = {f"n{node}": round(writers.longest_pause(node, begin), 1) for node in NODES}
        elections = group.elections(begin)
        print(f"{name}: n{leader} led; longest pauses {pauses}; elections", [f"n{node} after {at - begin:.1f} s" for at, node in elections], flush=True)
        for node in NODES:
            if pauses[f"n{node}"] <= BOUND:
                continue
            require(node not in quorum, f"n{node} is in a quorum, but took no put for more than {BOUND} s")
            status = group.status(node)
            require(status.returncode != 0 and "Writes fail" in status.stdout, f"puts fail on n{node}, but its status is:\n{status.stdout}")
            require(re.search(r"^file_replication_writes_failing\S* 1", request(node, HTTP, "GET", "/metrics")[1], re.M), "no alert can fire")
            if "data-port" in name:
                require(any(at == node and end - start <= BOUND and code == 503 for at, start, end, code, _ in writers.done), f"puts hang on n{node}")
                error = group.command(node, "put", __file__, "script").stderr
                require("cannot connect to the data port" in error, f"a put on n{node} does not name the cause: {error}")
        require(group.roles()[0] in leaders, f"n{group.roles()[0]} leads")
        require(len(elections) <= 2, "the leadership goes round in circles")
        require(leader in leaders or elections[0][0] - begin <= 10, "the leader has not handed over within 10 s")
    if flapping.is_alive():
        flapping.join()


def lose_leader(group, how):
    """Returns the time until the election, from there until the first put on each follower, and the longest pause of a writer, and the usual time of a put."""
    leader, *followers = group.roles()
    process = group.processes[leader]
    with Writers(followers, 0.01) as writers:
        time.sleep(3)
        begin = time.time()
        if how == "cut off":
            for follower in followers:
                cut(leader, follower)
        else:
            process.send_signal({"killed": signal.SIGKILL, "frozen": signal.SIGSTOP, "stopped": signal.SIGTERM}[how])
        until("a new leader", lambda: group.elections(begin), 60)
        elected = group.elections(begin)[0][0]
        until("puts succeed", lambda: all(writers.acknowledged(node, elected) for node in followers), 60)
        first = max(min(end for end in writers.acknowledged(node, 0) if end > elected) for node in followers)
        time.sleep(2)
        pause = max(writers.longest_pause(node, begin) for node in followers)
    usual = statistics.median(end - start for _, start, end, _, _ in writers.done)
    heal()
    if how in ("killed", "stopped"):
        process.wait(60)
        group.start(leader)
    else:
        process.send_signal(signal.SIGCONT)
    group.await_well()
    return elected - begin, first - elected, pause, usual


def failover(*builds):
    # A leader that has lost its quorum does not campaign for 10 s. In this order, that delays no later election.
    ways = ("killed", "cut off", "stopped", "frozen")
    results = {(build, how): [] for how in ways for build in builds}
    for _ in range(RUNS):
        for build in builds:
            with contextlib.ExitStack() as stack:
                group = Group(stack, build)
                for how in ways:
                    results[build, how].append(lose_leader(group, how))
                    print(how, build, [round(seconds, 2) for seconds in results[build, how][-1]], f"load {os.getloadavg()[0]:.1f}", flush=True)
    print("| leader | build | election | first put after it | longest pause | usual put |\n| --- | --- | --- | --- | --- | --- |")
    for (build, how), runs in results.items():
        print(f"| {how} | {build} |", " | ".join(f"{statistics.median(each):.2f} s (at most {max(each):.2f})" for each in zip(*runs)), "|")


def limit_processor(stack, process):
    """Gives the process a quarter of a processor, in a new cgroup below this program's."""
    own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    version1 = next((names for names in own if "cpu" in names.split(",")), None)
    parent = Path(f"/sys/fs/cgroup/{version1}{own[version1]}" if version1 else f"/sys/fs/cgroup{own['']}")
    cgroup = Path(tempfile.mkdtemp(prefix="file-replication-", dir=parent))
    stack.callback(cgroup.rmdir)
    stack.callback(lambda: (process.kill(), process.wait()))
    (cgroup / ("cpu.cfs_quota_us" if version1 else "cpu.max")).write_text("25000")
    (cgroup / "cgroup.procs").write_text(str(process.pid))


def offer(pool, rate, seconds):
    """Begins puts at a fixed rate, whether earlier ones have ended or not. Returns futures of their begin, end and status."""
    def timed(node):
        begin = time.time()
        status, reply = put(node, timeout=60)
        return begin, time.time(), "503 SlowDown" if "SlowDown" in reply else str(status)

    begin = time.time()
    puts = []
    for number in range(int(rate * seconds)):
        time.sleep(max(0, begin + number / rate - time.time()))
        puts.append(pool.submit(timed, NODES[number % len(NODES)]))
    return puts


def overload(builds):
    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(8000) as pool:
        group = Group(stack, builds)
        with Writers(NODES * 4, 0):
            time.sleep(20)  # for Java's compiler
        for process in group.processes.values():
            limit_processor(stack, process)
        with Writers(NODES * 96, 0.2) as writers:  # puts share fsyncs and log entries, so few writers would not use the nodes fully
            time.sleep(30)
        capacity = sum(status == 200 and end > time.time() - 15 for _, _, end, status, _ in list(writers.done)) / 15
        print(f"the nodes take {capacity:.0f} puts a second; load {os.getloadavg()[0]:.1f}", flush=True)
        begin = time.time()
        excess = offer(pool, OVERLOAD * capacity, 30)
        leader, *followers = group.roles()
        cut_at = time.time()
        for follower in followers:
            cut(leader, follower)
        partitioned = offer(pool, OVERLOAD * capacity, 20)
        heal()
        healed = time.time()
        normal = offer(pool, capacity / 2, 45)
        excess, partitioned, normal = ([each.result() for each in puts] for puts in (excess, partitioned, normal))
        phases = {"under overload": [each for each in excess if each[1] < cut_at],
                  "running at the cut": [each for each in excess if each[1] >= cut_at],
                  "with the partition": partitioned}
        for phase, puts in phases.items():
            for status in sorted({status for _, _, status in puts}):
                took = [end - start for start, end, each in puts if each == status]
                print(f"{phase}, {len(took)} puts got the status {status}, after {statistics.median(took):.1f} s in the median, at most {max(took):.1f}")
        shares = [statistics.mean(status == "200" and end - start < 5 for start, end, status in normal if at <= start - healed < at + 5)
                  for at in range(0, 45, 5)]
        print("puts that succeed within 5 s, for each 5 s of normal load:", *(f"{share:.0%}" for share in shares))
        print(f"{len(group.elections(begin))} elections; load {os.getloadavg()[0]:.1f}")
        # A node needs some seconds to notice that it is behind, or cut off.
        for puts in phases["under overload"], partitioned[len(partitioned) // 2:]:
            require(statistics.median([end - start for start, end, status in puts if status != "200"] or [0]) <= 3, "excess puts are not rejected early")
        require(min(shares[6:]) >= 0.9, "the rate is not back at 90 % within 30 s")


def create_switch():
    commands_of_switch = ["link add name switch0 up type bridge", f"address add {address(100)}/24 dev switch0"]
    run("ip", "-batch", "-", text="\n".join(commands_of_switch))
    for node in NODES:
        run("ip", "netns", "add", f"n{node}")
        run("ip", "link", "add", f"port{node}", "up", "master", "switch0", "type", "veth", "peer", "name", "eth0", "netns", f"n{node}")
        run("ip", "-n", f"n{node}", "-batch", "-", text=f"link set lo up\nlink set eth0 up\naddress add {address(node)}/24 dev eth0")


def main():
    commands = {"faults": faults, "firewall": firewall, "failover": failover, "overload": overload}
    if len(sys.argv) < 3 or sys.argv[1] not in commands or (sys.argv[1] == "firewall" and not set(sys.argv[3:]) <= set(FAULTS)):
        sys.exit(f"{__doc__}\nThe faults: {', '.join(FAULTS)}")
    if os.getpid() != 1 or os.environ.get("HAS_NAMESPACES") != "yes":
        os.execvpe("unshare", ["unshare", "--net", "--mount", "--pid", "--kill-child", "--mount-proc", sys.executable, *sys.argv],
                   os.environ | {"HAS_NAMESPACES": "yes"})
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    run("mount", "-t", "tmpfs", "none", "/run")
    run("ip", "link", "set", "lo", "up")
    if sys.argv[1] != "faults":
        create_switch()
    try:
        commands[sys.argv[1]](*sys.argv[2:])
    except Violation as violation:
        sys.exit(f"Violation: {violation}")


if __name__ == "__main__":
    main()
