#!/usr/bin/env bash
# Writes the directories of three servers whose file group runs beside an application's group, with a released command-line jar, for
# StoredDataTest. docs/internals/releases.md has the command.
#   write-stored-application.sh JAR ARCHIVE
# Both groups have snapshots and an open log segment. The file group has published files, and a replaced and a deleted one in the trash.
# Its log is complete, and has the entry that enables format 2, and a renewal. Its storage roots have checksums and records of removals,
# which include a change of attributes.
# n1 also has a further group with one file. n2 has deleted such a group, and n3 has removed only the file group of one.
# n2 has also deleted a group that it shared with n1, and still serves its files.
# Two groups have moved from n3 to n2. n1 and n3 have both deleted a group. n3 has deleted a group whose id n1 has used again.
# Another group with a reused id has moved from n1 to n3, which has renamed the storage root and the log of the earlier group.
# n1 has the witnesses of a group that has never reached n2 and n3. n2 is in the first replay of a file group that it joins.
# n2 also joins a file group of which it has only a snapshot, with the members and the term of the sender.
# The further group of n1 has a SQLite database with a base, several logs and two migrations, and there is a backup from between these.
set -euo pipefail
trap 'echo "Line $LINENO failed: $BASH_COMMAND" >&2' ERR
jar=$(realpath "$1") archive=$(realpath -m "$2")
source=$(realpath "$(dirname "$0")/../java/io/filereplication/upgrade/StoredApplication.java")
version=$(sed -n 's|.*<sqlite.version>\(.*\)</.*|\1|p' "$(dirname "$0")/../../../../pom.xml")
sqlite=$(realpath -e ~/.m2/repository/org/xerial/sqlite-jdbc/"$version/sqlite-jdbc-$version.jar") # from the build
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Dorg.slf4j.simpleLogger.defaultLogLevel=error -Dorg.sqlite.tmpdir="$work" \
    -cp "$jar:$sqlite" "$source" "$work"

for node in n1 n2 n3; do
    for lock in $node/raft/*/in_use.lock; do printf 1@%s $node > "$lock"; done # in place of this machine's name
    find $node -name control.socket -delete
    find $node -name control.properties -exec sed -i "s|$work|/stored|g" {} + # as if the directories had moved since the last start
    [ "$(find $node/raft -name 'log_inprogress_*' | wc -l)" -ge 2 ]
    [ -n "$(find $node/raft -name file-group)" ]
    [ -n "$(find $node -maxdepth 1 -name 'group-*')" ]
    [ "$(find $node/raft -path '*/sm/snapshot.*' -printf '%h\n' | sort -u | wc -l)" -ge 2 ]
    [ "$(stat -c %a $node/files)" = 700 ]
    [ -n "$(find $node/files/large.bin ! -perm /222)" ]
    [ -s "$node/files/.filereplication/checksums/$(sha256sum < $node/files/large.bin | cut -c-64)" ]
    grep -q deleted.txt $node/files/.filereplication/removals/*
    grep -q many/1 $node/files/.filereplication/removals/*
done
[ "$(find n?/groups -name further.txt | wc -l)" = 14 ]
[ -n "$(find n3/groups -path '*/files/earlier.txt')" ]
[ -n "$(find n3/groups -path '*/files-earlier-*/earlier.txt')" ]
[ "$(find n3/raft -maxdepth 1 -name '*-earlier-*' | wc -l)" = 1 ]
for key in history= left=true 'last\.' 'change\.' 'removal\.'; do grep -q "^$key" n3/raft/*.members; done
grep -q '^witness\.' n1/raft/*.members
[ "$(find n2/raft -name replaying -size +0 | wc -l)" = 1 ]
[ "$(find n2/raft -name file-group | wc -l)" = 7 ]
[ "$(grep -l state=SERVING n2/raft/*.members | wc -l)" = 6 ]
[ "$(grep -l state=UNUSED n2/raft/*.members | wc -l)" = 1 ]
[ "$(grep -l state=UNUSED n3/raft/*.members | wc -l)" = 4 ]
[ "$(find n3/raft -maxdepth 1 -name '*.removed' | wc -l)" = 5 ]
[ "$(find n2/raft -maxdepth 1 -name '*.joined' | wc -l)" = 4 ]
for database in n1/groups/*/files/shop backups/*/shop; do
    [ "$(find $database -name '*.db' | wc -l)" = 1 ]
    [ "$(find $database -name '*.wal' | wc -l)" -ge 2 ]
done
[ -z "$(grep -rlF "$work" n1 n2 n3 backups)" ] # no path of this machine
tar --create --sparse --format=posix --owner=0 --group=0 --numeric-owner n1 n2 n3 backups | gzip -9 > "$archive"
ls -l "$archive"
