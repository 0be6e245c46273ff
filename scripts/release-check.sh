#!/usr/bin/env bash
# `make release-check`: what is too slow for .ci/run. It goes on after a failure, and lists the failures at the end.
# A second run on the same code skips the checks that have passed.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 2
export CI=true

if ! command -v redis-server >/dev/null || ! command -v nats-server >/dev/null; then
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends redis-server nats-server || exit 2
fi

mkdir -p out
# The manual is left out, because the benchmarks write their figures into it. .ci/run checks it.
code=(. ':!docs' ':!*.md')
passed="out/release-check-$({ git ls-files --stage -- "${code[@]}" && git diff -- "${code[@]}"; } | git hash-object --stdin)"
failed=()
# check TARGET [ARGS]
check() {
  local began=$SECONDS
  if grep -sqxF -- "$*" "$passed"; then
    echo "make $* has passed before"
    return
  fi
  if make "$1" ARGS="${2:-}"; then echo "$*" >>"$passed"; else failed+=("make $*"); fi
  echo "make $* took $((SECONDS - began)) s"
}

check sweeps
check sim-swarm "--overload --seeds 500"
check sim-swarm "--messages --seeds 1000"
check sim-swarm "--soak --seeds 500"
check sim-swarm "--starved --seeds 500"
BASE=a49107c7 SEEDS=20 check sim-mixed
check chaos "--only racks-return-apart"
check test-all-nodes
check interop "installs tools runtimes ecosystem flags restarts settled"
check platforms

# The benchmarks that the manual names, in a short form where there is one. They show that each still runs, and publish nothing.
check changes "--members 100"
check maps "--days 1"
check zones "--members 100"
check fast "--nodes 1000 --part targets"
check fast-sockets "--part rest --nodes 1000"
check sim-speed "--nodes 1000 --seconds 10"
check founding "--members 60"
check pubsub "--processes 3 --bytes 100 --rounds 1"
check isolation
check calls
check watchers
check loadtest "--nodes 1000"
check services "--instances 20"
check detection "--nodes 5 --js-nodes 100 --runs 1"
check leaves "--core 20 --leaves 500 --only simulated"
check actors
check alarms
check kv-soak "--minutes 1"
check shards
check papers
check bench
# Its limits apply to 1,000 members or more, so this form only has to reach its last line.
make overlay ARGS="--nodes 100 --seeds 1 --engines 100" | tee out/overlay.log
grep -q 'Command: `make overlay' out/overlay.log || failed+=("make overlay")

if ((${#failed[@]} > 0)); then
  printf 'FAILED: %s\n' "${failed[@]}"
  exit 1
fi
