"""Causes the condition of each alert on real nodes on loopback, and waits until Prometheus fires and ends the alert.

Usage: unshare -rm python3 alerts.py PATH/bin/fr [members] [files] [network] [node] [s3]

The rules are those of docs/deploy/alerts.yml with shorter times. The mount namespace is for a small disk.
"""

import base64
import contextlib
import hashlib
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from pathlib import Path

RULES = Path(__file__).resolve().parents[4] / "docs/deploy/alerts.yml"
TIMEOUT_SECONDS = 120
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def free_ports(count):
    with contextlib.ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


def get(port, path):
    with HTTP.open(f"http://127.0.0.1:{port}{path}", timeout=10) as response:
        return response.read()


def until(what, condition):
    begin = time.monotonic()
    while True:
        with contextlib.suppress(OSError):
            if condition():
                print(f"{what} after {time.monotonic() - begin:.0f} s", flush=True)
                return
        if time.monotonic() - begin > TIMEOUT_SECONDS:
            raise TimeoutError(what)
        time.sleep(0.5)


class Proxy:
    """Forwards connections, and flips the byte at `offset` from each MARKER in the responses, unless `offset` is None."""

    MARKER = b"the content of a file"

    def __init__(self, port, target):
        self.offset = None
        self.server = socket.create_server(("127.0.0.1", port))
        threading.Thread(target=self.accept, args=(target,), daemon=True).start()

    def accept(self, target):
        while self.server.fileno() >= 0:
            with contextlib.suppress(OSError):
                client = self.server.accept()[0]
                upstream = socket.create_connection(("127.0.0.1", target))
                for ends in (client, upstream), (upstream, client):
                    threading.Thread(target=self.copy, args=ends, daemon=True).start()

    def copy(self, source, sink):
        with contextlib.suppress(OSError), source, sink:
            while data := bytearray(source.recv(1 << 16)):
                at, offset = data.find(self.MARKER), self.offset
                if offset is not None and at >= 0 and 0 <= at + offset < len(data):
                    data[at + offset] ^= 1
                sink.sendall(data)


class Trial:
    """Nodes n1, n2, ... and a Prometheus that scrapes them. The files of n1 pass through a proxy."""

    def __init__(self, fr, stack, count, settings=""):
        self.command = fr
        self.home = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.running = {}
        self.fired = set()
        self.names = [f"n{i + 1}" for i in range(count)]
        self.web, behind, *ports = free_ports(2 + 3 * count)
        raft, stream, self.http = (dict(zip(self.names, ports[i::3])) for i in range(3))
        self.proxy = Proxy(stream["n1"], behind)
        stack.callback(self.proxy.server.close)
        stack.callback(lambda: [self.kill(name) for name in list(self.running)])
        self.secret = base64.b64encode(os.urandom(32))
        peers = ",".join(f"{name}=127.0.0.1:{raft[name]}:{stream[name]}" for name in self.names)
        for name in self.names:
            (self.home / name / "files").mkdir(parents=True)
            self.set_secret(name, self.secret)
            (self.home / name / "node.properties").write_text(
                f"node.id={name}\nnode.peers={peers}\nnode.http=127.0.0.1:{self.http[name]}\n"
                f"file.replication.insecure.network=true\n{settings}\n"
                f"node.listen=127.0.0.1:{raft[name]}:{behind if name == 'n1' else stream[name]}\n")
        rules = re.sub(r"for: \w+", "for: 2s", RULES.read_text())
        (self.home / "alerts.yml").write_text(re.sub(r"\[(10m|1h)]", "[8s]", rules).replace("> 900", "> 2")
                                              .replace("[1d:1m]", "[10m:1s]"))
        targets = [f"127.0.0.1:{port}" for port in self.http.values()]
        (self.home / "prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": "2s", "evaluation_interval": "1s"},
            "rule_files": ["alerts.yml"],
            "scrape_configs": [{"job_name": "trial", "static_configs": [{"targets": targets}]}]}))
        self.spawn("prometheus", "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data",
                   f"--web.listen-address=127.0.0.1:{self.web}")

    def set_secret(self, name, secret):
        fresh = self.home / name / "secret.new"
        fresh.touch(0o600)
        fresh.write_bytes(secret)
        fresh.replace(fresh.with_name("secret"))

    def spawn(self, name, *command):
        with open(self.home / f"{name}.log", "ab") as log:
            self.running[name] = subprocess.Popen(command, cwd=self.home, stdout=log, stderr=log)

    def start(self, *names):
        for name in names:
            self.spawn(name, self.command, "node", "--dir", name)

    def start_all(self):
        self.start(*self.names)
        until("ready", lambda: all(get(port, "/ready") for port in self.http.values()))
        until("scraped", lambda: len(self.query("file_replication_has_leader==1")) == len(self.names))
        self.ends()

    def kill(self, name):
        process = self.running.pop(name)
        process.kill()
        process.wait()

    def fr(self, name, *arguments, check=True):
        done = subprocess.run([self.command, *arguments, "--dir", name], cwd=self.home, timeout=TIMEOUT_SECONDS,
                              capture_output=True, text=True)
        if check and done.returncode != 0:
            raise RuntimeError(f"fr {arguments}: {done.stderr}")
        return done.stdout

    def put(self, path, content):
        (self.home / "source").write_bytes(content)
        self.fr("n1", "put", "source", path, "--copies", "1")

    def query(self, expression):
        return json.loads(get(self.web, "/api/v1/query?query=" + expression))["data"]["result"]

    def firing(self):
        alerts = json.loads(get(self.web, "/api/v1/alerts"))["data"]["alerts"]
        return {alert["labels"]["alertname"] for alert in alerts if alert["state"] == "firing"}

    def fires(self, *alerts):
        until(", ".join(alerts) + " fired", lambda: self.firing() >= set(alerts))
        self.fired.update(alerts)

    def ends(self):
        print("firing:", ", ".join(sorted(self.firing())) or "none", flush=True)
        until("no alert fires", lambda: not self.firing())


def members(fr, stack):
    trial = Trial(fr, stack, 3)
    trial.start_all()
    subprocess.run(["promtool", "check", "metrics"], input=get(trial.http["n1"], "/metrics"), check=True)
    trial.kill("n3")
    trial.fires("NodeDown", "MemberDown", "QuorumAtRisk")
    print(trial.fr("n1", "status"))
    trial.kill("n2")
    trial.fires("WritesStopped", "NoLeader")
    print(trial.fr("n1", "status"))
    trial.kill("n1")
    trial.fires("GroupSilent")
    trial.start_all()
    return trial.fired


def files(fr, stack):
    trial = Trial(fr, stack, 2)
    disk = trial.home / "n2/files"
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=32m,mode=700", "tmpfs", disk], check=True)
    stack.callback(subprocess.run, ["umount", "--lazy", disk])
    trial.start_all()

    (disk / "filler").write_bytes(bytes(30 << 20))
    trial.put("large", bytes(4 << 20))
    trial.fires("DiskLow", "StorageFull", "FilesLate")
    (disk / "filler").unlink()
    (disk / "link").symlink_to(trial.home)
    trial.put("link/a", b"a")
    trial.fr("n2", "catch-up", "--wait", "1s", check=False)
    trial.fires("FilesBlocked")
    (disk / "link").unlink()
    trial.fr("n2", "catch-up")

    for name in trial.names:
        (trial.home / name / "files/link/a").unlink()
    for name in trial.names:
        trial.fr(name, "verify", "--wait", "1s", check=False)
    trial.fires("FilesUnavailable")
    trial.fr("n1", "rm", "link/a")
    trial.ends()
    return trial.fired


def network(fr, stack):
    trial = Trial(fr, stack, 2)
    trial.start_all()
    for alert, offset in ("ChecksumMismatch", 0), ("ForgedMessages", -1):
        trial.proxy.offset = offset
        trial.put(alert, Proxy.MARKER + alert.encode())
        trial.fires(alert)
        trial.proxy.offset = None
        trial.fr("n2", "catch-up")

    trial.set_secret("n2", base64.b64encode(os.urandom(32)))
    until("n2 has another secret", lambda: trial.put("a", os.urandom(9)) or "SecretsDiffer" in trial.firing())
    trial.fires("SecretsDiffer")
    trial.set_secret("n2", trial.secret)
    trial.fr("n2", "catch-up", "--wait", "100s")  # a peer that failed authentication is skipped for 60 s
    trial.ends()
    return trial.fired


def node(fr, stack):
    trial = Trial(fr, stack, 1, "raft.server.snapshot.auto.trigger.threshold=2\nfile.replication.trash.size=8KB")
    trial.start_all()
    snapshots = next(trial.home.glob("n1/raft/*/sm"))
    away = snapshots.rename(trial.home / "away")
    snapshots.touch()
    trial.put("a", b"a")
    trial.fires("SnapshotFailed")
    snapshots.unlink()
    away.rename(snapshots)
    trial.put("b", b"b")
    trial.ends()

    trial.put("large", bytes(16 << 10))
    trial.fr("n1", "rm", "large")
    trial.fires("TrashOverflows")
    trial.ends()

    # A snapshot of a newer build has a higher format after its magic, and ends with its SHA-256.
    trial.kill("n1")
    newest = max(snapshots.glob("snapshot.*[0-9]"), key=lambda file: int(file.name.rpartition("_")[2]))
    original = newest.read_bytes()
    newer = original[:8] + (99).to_bytes(4, "big") + original[12:-32]
    newest.write_bytes(newer + hashlib.sha256(newer).digest())
    trial.start("n1")
    trial.fires("ManifestStopped")
    trial.kill("n1")
    newest.write_bytes(original)
    trial.start_all()

    # The Raft directory is lost, and the node is made to forget that it had a log.
    trial.kill("n1")
    shutil.rmtree(trial.home / "n1/raft")
    for record in trial.home.glob("n1/files/.filereplication/log-position*"):
        record.unlink()
    trial.start("n1")
    trial.fires("HistoryMismatch")
    trial.fr("n1", "verify", "--accept")
    trial.ends()
    return trial.fired


def s3(fr, stack):
    trial = Trial(fr, stack, 1, f"node.s3=127.0.0.1:{free_ports(1)[0]}")
    keys = trial.home / "n1/s3-keys"
    subprocess.run([fr, "secret", "generate", "--s3", keys], check=True, capture_output=True, timeout=TIMEOUT_SECONDS)
    valid = keys.read_text()
    trial.start_all()
    keys.write_text("not a file of keys")
    trial.fires("NodeHasProblem")
    keys.write_text(valid)
    trial.ends()
    return trial.fired


def main(fr, *chosen):
    subprocess.run(["promtool", "check", "rules", RULES], check=True)
    subprocess.run(["promtool", "test", "rules", Path(__file__).with_name("alerts-test.yml")], check=True)
    parts = {part.__name__: part for part in (members, files, network, node, s3)}
    fired = set()
    for name in chosen or parts:
        with contextlib.ExitStack() as stack:
            fired |= parts[name](os.path.abspath(fr), stack)
    unproven = set(re.findall(r"- alert: (\w+)", RULES.read_text())) - fired
    if unproven and not chosen:
        sys.exit(f"No part causes {', '.join(sorted(unproven))}")


if __name__ == "__main__":
    main(*sys.argv[1:]) if len(sys.argv) > 1 else sys.exit(__doc__)
