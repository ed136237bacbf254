#!/usr/bin/env bash
# Writes the directories of four nodes with a released command-line jar, for StoredDataTest. docs/internals/releases.md has the command.
#   write-stored-data.sh JAR ARCHIVE
# The archive has published, replaced, deleted, foreign and half received files, a file that was never registered, several writer
# sessions, two snapshots with their lists, an open log segment, a node that made its own id, S3 objects and markers, a completed
# and an unfinished multipart upload, a backup, a backup of a prefix, a trash, a put from a stream that was being forwarded,
# the ids of the storage roots, the owners of the logs, and published files with a second name in kept/. A fourth node waits to be added, and has only the marker
# of a first replay. The group has log format 2: one file was renewed before the snapshots, and one in the open segment of n1, which also
# has a fenced change. The storage roots have read-only files, checksums, records of removals and a reserve of inodes.
# n2 has a damaged list of members. n3 has a foreign file with the size of the registered one, so its name has that file's digest.
# Needs gcc and curl.
set -euo pipefail
trap 'echo "Line $LINENO failed: $BASH_COMMAND" >&2' ERR
jar=$(realpath "$1") archive=$(realpath -m "$2")
work=$(mktemp -d)
cd "$work"
export LC_ALL=C.UTF-8 JDK_JAVA_OPTIONS='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC'

# The nodes believe that it is the year 2100. Otherwise the deleted files could only be restored for a day.
cat > clock.c <<'C'
#define _GNU_SOURCE
#include <dlfcn.h>
#include <time.h>
int clock_gettime(clockid_t id, struct timespec *now) {
    static int (*real)(clockid_t, struct timespec *);
    if (!real) real = (int (*)(clockid_t, struct timespec *)) dlsym(RTLD_NEXT, "clock_gettime");
    int result = real(id, now);
    if (id == CLOCK_REALTIME) now->tv_sec += AHEAD;
    return result;
}
time_t time(time_t *seconds) { /* for curl's signatures */
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (seconds) *seconds = now.tv_sec;
    return now.tv_sec;
}
C
gcc -shared -fPIC "-DAHEAD=$(($(date -d 2100-01-01 +%s) - $(date +%s)))L" -o clock.so clock.c -ldl

declare -A pids
trap 'kill -9 "${pids[@]}" 2> /dev/null || true; rm -rf "$work"' EXIT

fr() { java -jar "$jar" "$@"; }
# The nodes have addresses that nothing else uses, because the Raft log contains them. All of 127.0.0.0/8 is loopback on Linux.
start() { # NODE OPTION...
    local node=$1
    shift
    HOSTNAME=127.0.41.${node#n} LD_PRELOAD=$work/clock.so java -jar "$jar" node --dir "$node" --join "${peers[@]}" --http off --s3 "127.0.41.${node#n}:22303" \
        -D "raft.server.snapshot.auto.trigger.threshold=${threshold:-8}" -D raft.server.log.purge.preservation.log.num=0 \
        -D raft.server.log.purge.gap=1 -D raft.server.log.preallocated.size=64KB "$@" >> "$node.log" 2>&1 &
    pids[$node]=$!
}
end() { # SIGNAL NODE
    kill "-$1" "${pids[$2]}"
    wait "${pids[$2]}" || true
    unset "pids[$2]"
}
until_true() { # COMMAND...: at most five minutes
    for _ in $(seq 300); do
        if "$@"; then return; fi
        sleep 1
    done
    echo "Waited in vain for: $*" >&2
    tail -n 5 ./*.log >&2
    exit 1
}
put() { # NODE TEXT PATH OPTION...
    local node=$1 text=$2
    shift 2
    printf '%s' "$text" | fr put - "$@" --dir "$node" > /dev/null
}
s3() { # METHOD TARGET CURL_OPTION...: to n1. Older versions of curl sign the query as it is, so sort it, and give each name a '='
    local method=$1 target=$2
    shift 2
    LD_PRELOAD=$work/clock.so curl --silent --show-error --fail --noproxy '*' --aws-sigv4 aws:amz:anywhere:s3 \
        --user "$(sed -n 's/^aws_.*key.* = //p' n1/s3-keys | paste -sd:)" --header 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
        --request "$method" "$@" "http://127.0.41.1:22303/$target"
}
begin_upload() { # KEY: prints the id of an upload that has its first part
    local id
    id=$(s3 POST "$1?uploads=" --header 'content-type: text/csv' --header 'x-amz-meta-owner: tests' | sed -n 's/.*<UploadId>\([^<]*\).*/\1/p')
    large 'a part' 5242880
    s3 PUT "$1?partNumber=1&uploadId=$id" --upload-file large
    echo "$id"
}
part() { echo "<Part><PartNumber>$1</PartNumber><ETag>$(md5sum | cut -c-32)</ETag></Part>"; } # NUMBER < BYTES
field() { fr ls --json "$2" --dir n1 | sed -n "s/.*\"$1\":\"\([^\"]*\).*/\1/p"; } # NAME PATH
renew() { # PATH: prints the log index
    local lsn
    put n2 'a renewed file' "$1"
    lsn=$(field lsn "$1")
    [ "$lsn" != "$(field version "$1")" ] && echo "${lsn%%[!0-9]*}"
}
is_well() { fr status --check --timeout 10s --dir "$1" > /dev/null 2>&1; }
large() { yes "$1" | head -c "$2" > large || true; } # compresses well, but has no two equal chunks of 1 MiB

mkdir n1 n2 n3 n4
fr secret generate n1/secret
fr secret generate --s3 n1/s3-keys
cp -p n1/secret n1/s3-keys n2
cp -p n1/secret n1/s3-keys n3
cp -p n1/secret n1/s3-keys n4

# n4 lists only itself, and loses its power while it waits to be added.
peers=(--peer n4=127.0.41.4:22301:22302)
start n4
is_waiting() { fr status --local --dir n4 > /dev/null 2>&1 && [ -n "$(find n4/raft -name replaying)" ]; }
until_true is_waiting
end KILL n4

peers=(--peer n1=127.0.41.1:22301:22302 --peer n2=127.0.41.2:22301:22302 --peer n3=127.0.41.3:22301:22302)
for node in n1 n2 n3; do start $node; done
until_true is_well n1

put n1 'a file' plain.txt

# A full disk has emptied n2's list of members, which its log still has.
end TERM n2
truncate --size=0 n2/raft/*/current/raft-meta.conf
start n2
until_true is_well n2

# n3 loses its disk, and comes back under a new id.
end KILL n3
rm -r n3/raft n3/files
start n3
is_replaced() { is_well n3 && fr status --json --dir n1 > members && grep -q '"id":"n3-' members && ! grep -q '"id":"n3"' members; }
until_true is_replaced

put n2 'a file with attributes' 'data/ä b.txt' -a tier=hot -a owner=tests
put n3 'an old version' replaced.txt
put n1 '' empty
put n1 'a renewed file' renewed/in-snapshot
put n1 'a renewed file' renewed/in-segment
put n1 'a token' token
in_snapshot=$(renew renewed/in-snapshot)
large 'a large file' 2500000
fr put large data/large.bin --copies 3 --dir n1 > /dev/null
mkdir -p n2/files n3/files
printf 'not registered' > n3/files/stranger.txt
printf 'somebody else wrote this' > n2/files/taken.txt
printf 'as long as that one' > n3/files/taken.txt
put n1 'the registered file' taken.txt
large 'a large deleted file' 1500000
printf 'a deleted file' > small
fr put small large deleted/ --copies 3 --dir n2 > /dev/null
until_true is_well n1
fr rm deleted/small deleted/large --dir n3 > /dev/null

s3 PUT unused
s3 PUT sales
s3 PUT sales/folder/ --data-binary ''
s3 PUT sales/object.csv --data-binary 'an object' --header 'content-type: text/csv' --header 'x-amz-meta-owner: tests'
id=$(begin_upload sales/completed.csv)
s3 PUT "sales/completed.csv?partNumber=2&uploadId=$id" --data-binary 'the end'
s3 POST "sales/completed.csv?uploadId=$id" --header 'content-type: application/xml' \
    --data-binary "<CompleteMultipartUpload>$(part 1 < large)$(printf 'the end' | part 2)</CompleteMultipartUpload>" | grep -q '<ETag>'
begin_upload sales/unfinished.csv > /dev/null
fr cp data/large.bin copy.bin --dir n2 > /dev/null
fr mv copy.bin moved.bin --dir n3 > /dev/null

# A second writer session for each node, and enough log entries for a second snapshot.
for node in n1 n2 n3; do
    end TERM $node
    start $node
    until_true is_well $node
    put $node "the new version of $node" replaced.txt
done
for i in 1 2 3 4; do put n2 "$i" "many/$i"; done
until_true is_well n1

# n1 takes no further snapshot, so its next start must replay the following entries.
end TERM n1
threshold=1000 start n1
until_true is_well n1

# n3 receives one or two of four chunks, then loses its power.
end TERM n3
start n3 -D file.replication.bandwidth.in=200KB
until_true is_well n3
large 'a half received file' 4194304
fr put large half.bin --copies 2 --dir n1 > /dev/null &
putting=$!
has_half() { [ -n "$(find n3/files/.filereplication/partial -size +1000k -size -3500k)" ]; }
until_true has_half
end KILL n3
wait $putting

# n2 holds a file that is never registered, because n3 cannot hold it.
put n1 'never registered' unregistered.txt --copies 3 2> refused && exit 1
grep -q n3 refused
in_segment=$(renew renewed/in-segment)
printf 'a fenced file' > small
fr change --put small=fenced.txt --expect "token=$(field lsn token)" --expect no-token=absent --dir n1 > /dev/null
put n1 'the last entry' last.txt
fr backup backups --dir n1 > /dev/null
fr backup backups --prefix many/ --dir n1 > /dev/null
fr ls --json --dir n1 > registered.json
fr restore --list --json --dir n1 > deleted.json
fr restore --list=replaced.txt --replace --json --dir n1 > replaced.json

# n1 and n2 lose their power while a client still sends, and n2 has prefetched a part.
large 'a forwarded file' 3500000
mkfifo stream
fr put - forwarded.bin --dir n1 < stream > /dev/null 2>&1 &
putting=$!
exec 3> stream
cat large >&3
has_prefetch() { [ -n "$(find n2/files/.filereplication/partial -size +1000k)" ]; }
until_true has_prefetch
end KILL n2
end KILL n1
exec 3>&-
wait $putting && exit 1

for node in n1 n2 n3 n4; do
    rm -f $node/control.socket
    for lock in $node/raft/*/in_use.lock; do printf 1@%s $node > "$lock"; done # in place of this machine's name
done
for node in n1 n2 n3; do
    find $node/raft -path '*/sm/snapshot.*_*' ! -name '*.md5' | wc -l | grep -qx '[23]' # a third one stays until the next log entry
    [ -n "$(find $node/raft -path '*/.filereplication/lists/*')" ]
    [ -n "$(find $node/raft -name 'log_inprogress_*')" ]
    cmp $node/files/.filereplication/root-id $node/raft/*/root-id
    [ -z "$(find $node/raft -name 'log_1-*')" ] # so the snapshots are needed
    [ "$(stat -c %a $node/files)" = 700 ]
    [ -z "$(find $node/files/data -type f -perm /222)" ]
    [ -s "$node/files/.filereplication/checksums/$(sha256sum < $node/files/data/large.bin | cut -c-64)" ]
    [ -n "$(find $node/files/.filereplication/removals -type f)" ]
    [ -e $node/files/.filereplication/reserve/0 ]
done
snapshot=$(find n1/raft -path '*/sm/snapshot.*_*' ! -name '*.md5' | sed 's/.*_//' | sort -n | tail -n 1)
[ "$in_snapshot" -le "$snapshot" ]
[ "$in_segment" -gt "$snapshot" ]
grep -q no-token n1/raft/*/current/log_inprogress_*
grep -q x-amz-checksum-crc32c n1/raft/*/sm/snapshot.*_"$snapshot"
[ -n "$(find n2 -name 'foreign-*')" ]
[ -n "$(find n3 -name "foreign-$(sha256sum < n3/files/taken.txt | cut -c-64)-*")" ]
[ -n "$(find n2/raft -name raft-meta.conf.damaged)" ]
[ -n "$(find n2/files -path '*/trash/*/list')" ]
has_prefetch
[ -n "$(find n2/files/.filereplication/kept -samefile n2/files/last.txt)" ]
[ -n "$(find n3/raft -name node-id)" ]
grep -q '^id=n3-' n3/raft/*/current/owner
grep -q deleted/large deleted.json
grep -q deleted/small deleted.json
[ -s replaced.json ]
[ -n "$(find n1/files -path '*/s3/parts/*' -type f)" ]
[ -n "$(find n1/files -name log-position)" ]
[ -z "$(grep -rlF "$work" n1 n2 n3 n4 backups ./*.json)" ] # no path of this machine
[ -n "$(find n3/files/.filereplication/partial -size +1000k)" ]
find n1 n2 n3 n4 -type f -printf '%s %p\n'
tar --create --sparse --format=posix --owner=0 --group=0 --numeric-owner n1 n2 n3 n4 backups {registered,deleted,replaced}.json | gzip -9 > "$archive"
ls -l "$archive"
