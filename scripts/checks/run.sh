#!/usr/bin/env bash
# scripts/checks/run.sh TIER [ARGUMENT...]: installs the programs that a tier needs, and runs it. As root on Debian.
set -euo pipefail
export CI=true

if ! hash ps ip nft redis-server nats-server 2>/dev/null; then
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
    procps iproute2 nftables redis-server nats-server
fi
# The peers in the comparisons need newer versions of Go and Rust than Debian has.
PATH=$PATH:$PWD/out/toolchains/bin
if [[ $1 != ci ]] && ! hash go cargo 2>/dev/null &&
  ! micromamba create -y -q -p "$PWD/out/toolchains" --override-channels -c conda-forge go-nocgo rust; then
  echo "$1: needs Go and cargo, or micromamba to install them" >&2
  exit 2
fi
make --no-print-directory build NATIVE_ARGS=--strict
exec scripts/run scripts/checks/main.ts "$@"
