name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  stage:
    name: ${{ matrix.stage }} on JDK ${{ matrix.jdk }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        jdk: [17, 21, 25]
        stage: [checks, demo, test, simulation, examples, library, integration, root]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # RollingUpgradeIT builds the commits of earlier releases.
          persist-credentials: false

      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: ${{ matrix.jdk }}
          cache: maven

      - name: Allow the user namespaces that Chromium's sandbox and some tests need
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0

      - name: Run the stage
        if: matrix.stage != 'root'
        run: .ci/run ${{ matrix.stage }}

      # Without these variables, sudo would use the runner's default JDK and miss the cached libraries.
      - name: Run the stage as root
        if: matrix.stage == 'root'
        run: sudo env "JAVA_HOME=$JAVA_HOME" "PATH=$PATH" "HOME=$HOME" .ci/run root

      - name: Keep the test reports
        if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: reports-${{ matrix.stage }}-${{ matrix.jdk }}
          path: "*/target/*-reports"
          if-no-files-found: ignore
