#!/usr/bin/env bash
# Builds the command-line jar of a released commit, outside the present tree's build.
#   build.sh COMMIT JAR
set -euo pipefail
commit=$1 jar=$2
[ ! -f "$jar" ] || exit 0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$(dirname "$0")"
git -C "$(git rev-parse --show-toplevel)" archive "$commit" | tar --extract --directory "$work"
# This profile builds the command line without tests and static checks. The API check of older releases fails on JDK 25.
mvn -B -ntp -q -f "$work/pom.xml" -Pdemo -Djapicmp.skip -pl ratis-manifest -am package
mkdir -p "$(dirname "$jar")"
mv "$work"/ratis-manifest/target/*-cli.jar "$jar"
