#!/usr/bin/env bash
# `make rig NAME=smoke`: short runs of what the tests leave out.
set -euo pipefail
for kind in --maps --zones --cuts --changes --detector --messages --chaos; do
  scripts/run scripts/sim/main.ts sim-swarm --seeds 2 --threads 1 --quiet $kind
done
if git cat-file -e 97fb6611 2>/dev/null; then
  scripts/run scripts/sim/mixed.ts '' --seeds 1 --only maps,shards
else
  echo 'SKIPPED the mixed trials: the last release is not in the history here'
fi
scripts/run scripts/fuzz/main.mjs --count 100000 --seed 1
