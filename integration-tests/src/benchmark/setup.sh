#!/usr/bin/env bash
# Installs the tools that the benchmarks compare with, on Debian and Ubuntu. Needs root. Benchmarks skip missing tools.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive
apt-get update -qq
# The benchmark starts its own nginx and does not use the package's service.
apt-get install -y -qq --no-install-recommends rsync rclone nginx-light curl openssl iperf3 iproute2 gcc libc6-dev syncthing
