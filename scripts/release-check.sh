#!/usr/bin/env bash
# `make release-check`: what is too slow for .ci/run. It goes on after a failure, and lists the failures at the end.
# A second run skips each check that has passed on the same files. The checks' output is in out/release-check.
# The benchmarks write their figures into docs/performance.md.
#
#   scripts/release-check.sh [simulations] [suites] [benchmarks]      without a part, all three run
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 2
export CI=true

parts=${*:-simulations suites benchmarks}
for part in $parts; do
  [[ $part =~ ^(simulations|suites|benchmarks)$ ]] && continue
  echo "release-check: expected simulations, suites or benchmarks, got $part" >&2
  exit 2
done

if ! hash ip nft redis-server nats-server 2>/dev/null; then
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
    iproute2 nftables redis-server nats-server || exit 2
fi
# The peers in the comparisons need newer versions of Go and Rust than Debian has.
PATH=$PATH:$PWD/out/toolchains/bin
if ! hash go cargo 2>/dev/null &&
  ! micromamba create -y -q -p "$PWD/out/toolchains" --override-channels -c conda-forge go-nocgo rust; then
  echo 'release-check: needs Go and cargo, or micromamba to install them' >&2
  exit 2
fi

logs=out/release-check
mkdir -p $logs
failures=$(mktemp)
trap 'rm -f "$failures"' EXIT

# state_of PATHSPEC...: a hash of these files. The manual never counts, because the benchmarks write their figures into
# it, and .ci/run checks it. Neither does this script, because the record of a check has its command.
state_of() {
  git ls-files -z --cached --others --exclude-standard -- "$@" ':!docs' ':!*.md' ':!scripts/release-check.sh' |
    xargs -0 sha256sum 2>&1 | sort | sha256sum | cut -c1-12
}
# Taken now, because packing rewrites package.json for a while.
product=$(state_of src native package-lock.json 'scripts/build*' scripts/sim)
tools=$(state_of . ':!*.test.ts')
everything=$(state_of .)

# check STATE ARGUMENT...: runs make. STATE is the hash of the files that the check depends on.
check() {
  local began=$SECONDS command="make ${*:2}" result=passed
  local log="$logs/${command//[^a-zA-Z0-9]/_}.log"
  if grep -sqxF -- "$1 $command" $logs/passed; then
    echo "passed before: $command"
    return
  fi
  ${before:-}
  if nice -n "${niceness:-0}" make -o build ARGS= "${@:2}" >"$log" 2>&1; then
    echo "$1 $command" >>$logs/passed
  else
    result=FAILED
    echo "FAILED: $command, see $log" >>"$failures"
  fi
  echo "$result in $((SECONDS - began)) s: $command"
}

# These run in virtual time, and get the CPU time that the suites leave.
simulations() {
  local niceness=19
  check "$tools" zones ARGS="--members 100"
  check "$tools" fast ARGS="--nodes 1000 --part targets"
  check "$tools" sim-speed ARGS="--nodes 1000 --seconds 10"
  check "$tools" leaves ARGS="--core 20 --leaves 500 --only simulated"
  check "$tools" papers
  check "$tools" shards-day
  check "$tools" sim-diff BASE=HEAD SEEDS=1
  check "$tools" fuzz ARGS="--count 1000000"
  check "$tools" fuzz-native ARGS="--seconds 5"
  check "$tools" overlay ARGS="--nodes 1000"
  check "$tools" changes ARGS="--members 1000 --write"
  check "$tools" maps ARGS=--write
  check "$tools" founding ARGS="--members 1000 --write"
  check "$product" sim-swarm ARGS="--overload --seeds 500"
  check "$product" sim-swarm ARGS="--messages --seeds 1000"
  check "$product" sim-swarm ARGS="--soak --seeds 500"
  check "$product" sim-swarm ARGS="--starved --seeds 500"
  check "$product" sim-mixed BASE=a49107c7 SEEDS=20
}

suites() {
  # .ci/run tests with the installed version.
  for major in 24 22 20; do
    [[ $(node --version) == v$major.* ]] || check "$everything" test-all-nodes ARGS="--only $major"
  done
  for suite in installs tools runtimes ecosystem flags restarts settled; do check "$everything" interop ARGS=$suite; done
  check "$everything" platforms
  check "$everything" test-arm
  check "$everything" coverage ARGS=test/wire/settled.test.ts
  check "$tools" kv-soak ARGS="--minutes 1"
  check "$tools" many-maps
  check "$everything" sweeps
}

# Waits up to three minutes for the load of the previous check to end.
await_quiet() {
  for _ in {1..36}; do
    awk '{ exit $1 >= 2.3 }' /proc/loadavg && return
    sleep 5
  done
}

# These measure times, or hold them against limits, so they run alone.
benchmarks() {
  local before=await_quiet
  for target in calls actors alarms isolation socket-io bench; do check "$tools" $target ARGS=--write; done
  check "$tools" detection ARGS="--runs 3 --write"
  check "$tools" pubsub ARGS=--write
  for target in watchers shards; do check "$tools" $target; done
  check "$tools" loadtest ARGS="--nodes 1000"
  check "$tools" services ARGS="--instances 20"
  check "$tools" fast-sockets ARGS="--part rest --nodes 1000"
  check "$tools" chaos ARGS="--only racks-return-apart"
}

if [[ $parts == *simulations* ]]; then simulations & fi
if [[ $parts == *suites* ]]; then suites; fi
wait
if [[ $parts == *benchmarks* ]]; then benchmarks; fi

cat "$failures"
[[ ! -s $failures ]]
