#!/usr/bin/env bash
# Builds a jar that runs the command line of a released commit, outside the present tree's build.
#   build.sh COMMIT JAR
# The release's libraries go into a directory beside the jar, which saves the time to repack them.
set -euo pipefail
commit=$1
mkdir -p "$(dirname "$2")"
jar=$(cd "$(dirname "$2")" && pwd)/$(basename "$2")
libraries=${jar%.jar}-lib
[ ! -f "$jar" ] || exit 0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git -C "$(dirname "$0")/../../../.." archive "$commit" | tar --extract --directory "$work"
cd "$work"

# This profile compiles no tests and runs no checks. Maven needs the phase only to resolve the core's test jar.
mvn -B -ntp -q -T1 -Pdemo -pl ratis-manifest -am test-compile dependency:copy-dependencies \
    -DincludeScope=runtime -DexcludeGroupIds=io.filereplication -DoutputDirectory="$libraries"

cp -R replication-core/target/classes/. ratis-manifest/target/classes
printf %s "$commit" > ratis-manifest/target/classes/io/filereplication/cli/commit
{
    echo 'Main-Class: io.filereplication.cli.Main'
    echo "Implementation-Version: $(sed -n 's|^  <version>\(.*\)</version>|\1|p' pom.xml)"
    echo 'Enable-Native-Access: ALL-UNNAMED'
    echo 'Class-Path: '
    (cd "$libraries/.." && printf '  %s\n' "$(basename "$libraries")"/*.jar)
} > manifest
"${JAVA_HOME:+$JAVA_HOME/bin/}jar" --create --no-compress --file released.jar --manifest manifest -C ratis-manifest/target/classes .
mv released.jar "$jar"
