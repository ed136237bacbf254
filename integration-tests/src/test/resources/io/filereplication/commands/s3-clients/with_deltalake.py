"""Six delta-rs writers, two on each node, append to one table at once. Each acknowledged commit must be in the table exactly once."""
import multiprocessing
import os

import pyarrow
from deltalake import DeltaTable, write_deltalake
from deltalake.exceptions import CommitFailedError

TABLE = "s3://deltalake/events"
WRITERS = 6
COMMITS = 4


def options(node):
    return {"AWS_ENDPOINT_URL": os.environ[f"N{node % 3 + 1}"], "AWS_ALLOW_HTTP": "true"}


def append(writer, start):
    start.wait(120)
    for commit in range(COMMITS):
        while True:
            try:
                write_deltalake(TABLE, pyarrow.table({"id": [writer * COMMITS + commit]}), mode="append", storage_options=options(writer))
                break
            except CommitFailedError:
                print("Writer", writer, "lost too many races, and tries again")


def ids(node):
    return sorted(DeltaTable(TABLE, storage_options=options(node)).to_pyarrow_table()["id"].to_pylist())


if __name__ == "__main__":
    write_deltalake(TABLE, pyarrow.table({"id": [-1]}), storage_options=options(0))
    processes = multiprocessing.get_context("spawn")
    start = processes.Barrier(WRITERS)
    writers = [processes.Process(target=append, args=(writer, start), daemon=True) for writer in range(WRITERS)]
    for writer in writers:
        writer.start()
    for writer in writers:
        writer.join()
        assert writer.exitcode == 0

    expected = list(range(-1, WRITERS * COMMITS))
    assert ids(1) == expected
    table = DeltaTable(TABLE, storage_options=options(2))
    assert table.version() == WRITERS * COMMITS
    table.optimize.compact()
    table.create_checkpoint()
    assert len(table.vacuum(retention_hours=0, enforce_retention_duration=False, dry_run=False)) == len(expected)
    assert ids(0) == expected

    # After to_pyarrow_table, deltalake 1.5 with pyarrow 24 aborts when Python shuts down, even for a local table.
    os._exit(0)
