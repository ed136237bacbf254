#!/usr/bin/env bash
# Writes the directories of three servers whose file group runs beside an application's group, with a released command-line jar, for
# StoredDataTest. docs/internals/releases.md has the command.
#   write-stored-application.sh JAR ARCHIVE
# Both groups have snapshots and an open log segment. The file group has published files, and a replaced and a deleted one in the trash.
set -euo pipefail
trap 'echo "Line $LINENO failed: $BASH_COMMAND" >&2' ERR
jar=$(realpath "$1") archive=$(realpath -m "$2")
source=$(realpath "$(dirname "$0")/../java/io/filereplication/upgrade/StoredApplication.java")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

java -Dorg.slf4j.simpleLogger.defaultLogLevel=error -cp "$jar" "$source" "$work"

for node in n1 n2 n3; do
    for lock in $node/raft/*/in_use.lock; do printf 1@%s $node > "$lock"; done # in place of this machine's name
    [ "$(find $node/raft -name 'log_inprogress_*' | wc -l)" = 2 ]
    [ "$(find $node/raft -path '*/sm/snapshot.*' -printf '%h\n' | sort -u | wc -l)" = 2 ]
done
[ -z "$(grep -rlF "$work" n1 n2 n3)" ] # no path of this machine
tar --create --sparse --format=posix --owner=0 --group=0 --numeric-owner n1 n2 n3 | gzip -9 > "$archive"
ls -l "$archive"
