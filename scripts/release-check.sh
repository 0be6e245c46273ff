#!/usr/bin/env bash
# `make release-check`: what is too slow for .ci/run. It goes on after a failure, and lists the failures at the end.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 2
export CI=true

failed=()
# check TARGET [ARGS]
check() {
  local began=$SECONDS
  make "$1" ARGS="${2:-}" || failed+=("make $*")
  echo "make $* took $((SECONDS - began)) s"
}

check sweeps
check interop "installs tools runtimes ecosystem flags restarts settled"
check platforms

# Short forms of the benchmarks that the manual names. They show that each still runs, and publish nothing.
check changes "--members 100"
check maps "--days 1"
check founding "--members 60"
check pubsub "--processes 3 --bytes 100 --rounds 1"
check calls
check watchers
check loadtest "--nodes 1000"

if ((${#failed[@]} > 0)); then
  printf 'FAILED: %s\n' "${failed[@]}"
  exit 1
fi
