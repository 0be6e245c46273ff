# The one entrance. Each target installs and builds what it needs first: `make gossip` and `make test` work on a fresh clone.
#   make gossip ARGS="--nodes 50"     flags go to the command
SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.PHONY: $(shell sed -n 's/^\([a-z-]*\):.*/\1/p' $(MAKEFILE_LIST))

ARGS ?=
SEED ?= 1
SEEDS ?= 200
MINUTES ?= 10
TAGS ?= !long
# Prints the slowest tests, failures and a summary; in a terminal also a dot for each test.
VITEST = $(NODE_TS) node_modules/vitest/vitest.mjs run --reporter=./scripts/checks/slowest-tests.ts --reporter=$$([ -t 2 ] && echo dot || echo minimal)
INSTALLED := node_modules/.hearsay-installed
# Node 20 needs a loader to run TypeScript.
NODE_TS := node --import ./scripts/typescript.mjs

# Runs npm only when the lock file is newer than the last installation.
$(INSTALLED): package-lock.json
	@npm ci --no-audit --no-fund --loglevel=error
	@touch $@

##@ Try it

gossip: build ## Run a cluster on this machine: joining, a rumor, a silent failure, a crash (ARGS="--nodes 50")
	@node dist/cli/main.js gossip $(ARGS)

loadtest: build ## 10,000 real nodes with keys on this machine: kill some, see when all others knew (6 GiB; fewer: ARGS="--nodes 1000")
	@node dist/cli/main.js loadtest --nodes 10000 $(if $(findstring --simulate,$(ARGS)),,--keys) $(ARGS)

bench: build ## Compare with memberlist and plain JavaScript, measure the kernels (BENCH=name picks)
	@node bench/main.mjs $(ARGS)

sim: build ## Run one simulated cluster drawn from a seed (SEED=n), with its faults, and check its invariants
	@node dist/cli/main.js sim --seed $(SEED) $(ARGS)

# `make help` shows these.
MAIN := gossip membership anti-entropy loadtest bench sim quick test format search release-check figures help-all

help: ## List the main targets
	@for target in $(MAIN); do sed -n "s/^$$target:.*## /$$(printf '  make %-14s' $$target) /p" $(MAKEFILE_LIST); done

help-all: ## List all targets
	@awk -F ':.*## ' '/^##@ / { printf "\n%s\n", substr($$0, 5) } /^[a-z-]+:.*## / { printf "  make %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

##@ More demonstrations

membership: build ## Watch membership through the API: join, metadata, leave, crash, false suspicion, partition
	@node dist/cli/main.js membership $(ARGS)

anti-entropy: build ## Watch a replicated map diverge in a partition and repair itself; compare the strategies
	@node dist/cli/main.js anti-entropy $(ARGS)

services: build ## Processes of three services find each other by name while they crash, drain and are replaced (at scale: ARGS="--instances 100")
ifdef ARGS
	@$(NODE_TS) bench/services/founding-sockets.ts $(ARGS)
else
	@node examples/services/main.mjs
endif

chat: build ## The example application: three chat servers with discovery, actors and WebSockets
	@$(NODE_TS) examples/chat/main.ts

shards: build ## Five processes serve counters through a rolling restart, a kill -9 and a partition: guarantees beside results
	@$(NODE_TS) scripts/shards/main.ts

datacenters: build ## One cluster in three datacenters: a crash, a zone cut off, the members between the zones die
	@node examples/datacenters/main.mjs $(ARGS)

##@ Build and test

quick: $(INSTALLED) native ## Before a commit: types, lint and the short tests of what you changed (BASE=commit: since then)
	@$(NODE_TS) scripts/checks/main.ts commit $(ARGS)

test: build ## Build, check, and run the short tests, which cover each guarantee
ifdef ARGS
	@$(MAKE) --no-print-directory check
	@$(VITEST) $(ARGS)
else
	@$(MAKE) --no-print-directory -j3 check test-pure test-system
endif

test-long: build ## Run the tests that `make test` leaves out: trials, large clusters, the command line, the package
	@$(MAKE) --no-print-directory -j2 test-pure test-system TAGS=long

# The tests in virtual time take the processors while the others wait for sockets and processes.
# Both runs would write one cache of durations, and the others need it more, to start their longest files first.
test-pure:
	@$(VITEST) --project=pure --no-cache --tags-filter='$(TAGS)'

test-system:
	@$(VITEST) --project='!pure' --tags-filter='$(TAGS)'

check: $(INSTALLED) ## Types, lint and format, TypeScript and C++
	@node scripts/checks/lint.mjs

format: $(INSTALLED) ## Rewrite the sources in the agreed format, apply safe lint fixes
	@node scripts/checks/lint.mjs --fix

build: $(INSTALLED) native ## Build dist/ (what npm publishes), modules/ (for tests and benchmarks) and the addon
	@node scripts/build/main.mjs

##@ More tests

interop: build ## Run against real peers: serf agents and a Go program on memberlist
	@node scripts/interop/main.mjs $(ARGS)

chaos: build ## Real processes in network namespaces under restarts, partitions, loss and NAT (ARGS="--help")
	@$(NODE_TS) scripts/chaos/main.ts $(ARGS)

search: $(INSTALLED) ## Look for bugs with new seeds, at the lowest priority in a copy of the last commit (MINUTES=10)
	@nice -n 19 $(NODE_TS) scripts/search/main.ts --minutes $(MINUTES) $(ARGS)

compare: build ## Report what programs observe to be worse than on the last release, or on BASE=commit (ARGS=--short)
	@$(NODE_TS) scripts/compare/main.ts '$(BASE)' $(ARGS)

test-released: $(INSTALLED) ## Run tests of this tree on the last release, or on BASE=commit (ARGS="test/features/maps/sync.test.ts -t words")
	@$(NODE_TS) scripts/release/run-tests.ts '$(BASE)' $(ARGS)

sim-swarm: build ## Run many simulated clusters on all CPU cores (SEEDS=200)
	@node dist/cli/main.js sim-swarm --seeds $(SEEDS) $(ARGS)

sim-diff: $(INSTALLED) ## List the seeds whose events or packets differ from those of a commit (BASE=commit, SEEDS=200)
	@$(NODE_TS) scripts/sim/diff.ts '$(BASE)' --seeds $(SEEDS) $(ARGS)

sim-mixed: $(INSTALLED) ## Run simulated clusters in which a third of the processes are of a commit (BASE=commit, SEEDS=200)
	@$(NODE_TS) scripts/sim/mixed.ts '$(BASE)' --seeds $(SEEDS) $(ARGS)

kv-soak: build ## Three real agents with a full KV store, under writes, deletions and restarts (10 minutes; ARGS="--minutes 1")
	@$(NODE_TS) scripts/chaos/kv-soak.ts $(ARGS)

sim-bugs: build ## Plant bugs in the engine one at a time, and find each by simulation
	@node scripts/sim/plant-bugs.mjs $(ARGS)

fuzz: build ## Ten million seeded mutations of packets and streams
	@node scripts/fuzz/main.mjs $(ARGS)

fuzz-long: build ## The long run of both fuzzers: a hundred million inputs, in rounds; goes on where it was stopped
	@$(NODE_TS) scripts/fuzz/long.ts $(ARGS)

fuzz-native: $(INSTALLED) ## Fuzz the C++ kernels under ASan and UBSan, a minute each (clang, else g++)
	@node scripts/fuzz/native.mjs $(ARGS)

sanitizers: build ## Run the tests of the whole addon under ASan and UBSan (2 minutes; Linux with g++)
	@$(NODE_TS) scripts/checks/sanitizers.ts $(ARGS)

attack: build ## Attack a working cluster: what each attacker spends, what the cluster pays (ARGS="--help")
	@node bench/attack/main.mjs $(ARGS)

sweeps: build ## Run the tests that sweep over seeds, sizes and counts in their full form
	@HEARSAY_SWEEPS=1 $(VITEST) --tags-filter=sweep $(ARGS)

smoke: build ## Short runs of what the tests leave out: some kinds of trial, mixed releases, the fuzzer
	@for kind in --maps --zones --cuts --changes --detector --messages --chaos; do node dist/cli/main.js sim-swarm --seeds 2 --threads 1 --quiet $$kind; done
	@if git cat-file -e d7fbcc63 2>/dev/null; then $(NODE_TS) scripts/sim/mixed.ts d7fbcc63 --seeds 1 --only maps,shards; \
	else echo 'SKIPPED the mixed trials: d7fbcc63 is not in the history here'; fi
	@node scripts/fuzz/main.mjs --count 100000 --seed 1

coverage: build ## Report in coverage/ which lines of src/ the tests run in their own process (ARGS picks tests)
	@$(VITEST) --coverage $(ARGS)

test-all-nodes: build ## Run the tests on Node 20, 22 and 24 (ARGS="--only 22")
	@args=" $${ARGS:-}"; majors='20 22 24'; failed=0; only=' --only ([0-9]+)'; \
	if [[ $$args =~ $$only ]]; then majors=$${BASH_REMATCH[1]}; args=$${args/"$${BASH_REMATCH[0]}"}; fi; \
	for major in $$majors; do eval scripts/checks/on-node.sh $$major node_modules/.bin/vitest run "$$args" || failed=1; done; exit $$failed

test-arm: $(INSTALLED) ## Run the kernels' tests with the prebuilt arm64 addon, emulated (Debian on x64)
	@node scripts/platforms/test-arm64.mjs

##@ Measurements

figures: ## Measure the published tables whose feature has changed (ARGS=--list)
	@scripts/checks/run.sh figures $(ARGS)

calls: build ## Calls to another process beside undici: rate and CPU time (90 s; ARGS=--write updates docs/performance.md)
	@$(NODE_TS) bench/calls/main.ts $(ARGS)

pubsub: build out/pubsub/package.json ## Topics beside Redis and NATS (7 minutes; needs redis-server and nats-server)
	@$(NODE_TS) bench/pubsub/main.ts $(ARGS)

jobs: build out/pubsub/package.json ## Jobs beside a queue group of NATS (3 minutes; needs nats-server)
	@NODE_OPTIONS=--expose-gc $(NODE_TS) bench/jobs/main.ts $(ARGS)

socket-io: build ## The Socket.IO adapter beside that for Redis (5 minutes; needs redis-server)
	@node scripts/interop/main.mjs --prepare adapters
	@$(NODE_TS) bench/socket-io.ts $(ARGS)

isolation: build ## What a slow, blocked or unreachable receiver does to the others (4 minutes; needs network namespaces)
	@$(NODE_TS) bench/pubsub/isolation.ts $(ARGS)

out/pubsub/package.json: bench/pubsub/clients.json
	@mkdir -p $(@D) && cp $< $@ && npm install --prefix $(@D) --no-audit --no-fund --loglevel=error || (rm $@; false)

actors: build ## Durable actors beside plain UPDATEs, and a million keys (2 minutes; installs PostgreSQL)
	@node scripts/interop/main.mjs --prepare postgres
	@NODE_OPTIONS=--expose-gc $(NODE_TS) bench/actors.ts $(ARGS)

alarms: build ## The lateness of alarms on PostgreSQL: single, 10,000 at once, after a crash or a switchover (3 minutes)
	@node scripts/interop/main.mjs --prepare postgres
	@NODE_OPTIONS=--expose-gc $(NODE_TS) bench/alarms.ts $(ARGS)

discovery-speed: build ## The agent beside Consul with 10,000 instances, and registry.fetch beside fetch (3 minutes; installs Consul)
	@node scripts/interop/main.mjs --prepare ecosystem
	@$(NODE_TS) bench/discovery/main.ts $(ARGS)

watchers: build ## An agent with 2,000 blocking queries under unrelated writes: CPU time, DNS latency (3 minutes; ARGS=--data-dir)
	@$(NODE_TS) bench/watchers.ts $(ARGS)

detection: build ## Failure detection from 5 to 10,000 members, beside the simulator and memberlist (30 minutes; needs Go)
	@$(NODE_TS) bench/fast/detection.ts $(ARGS)

forming: build ## 250 to 1,000 members start at once and form a cluster, beside memberlist (4 minutes; needs Go)
	@$(NODE_TS) bench/services/forming.ts $(ARGS)

fast: build ## The fast profile in simulation: targets, ablation, faults (ARGS="--nodes 1000 --part targets")
	@node bench/fast/experiments.mjs $(ARGS)

changes: build ## Packets and time for each kind of change, simulated (10 minutes; ARGS="--members 300")
	@$(NODE_TS) --max-old-space-size=16384 --max-semi-space-size=128 bench/fast/changes.ts $(ARGS)

maps: build ## Maps in use, simulated: size after a week, time of a write, steady writers (8 minutes; ARGS="--days 1")
	@$(NODE_TS) --expose-gc bench/state/over-time.ts $(ARGS)

map-speed: build out/pubsub/package.json ## Maps beside Redis: latency, CPU time, a new replica, reads (2 minutes; needs redis-server)
	@$(NODE_TS) bench/state/speed.ts $(ARGS)

many-maps: build ## Two members with 10 to 1,000 maps: CPU and memory to replicate them, CPU per write (4 minutes)
	@$(NODE_TS) --expose-gc bench/state/many-maps.ts

shards-day: build ## A simulated day of actors with deploys; fails when the heap or the traffic grows (5 minutes)
	@$(NODE_TS) --expose-gc bench/shards-day.ts

fast-sockets: build ## Measure the load test by size and scenario, beside the simulator (45 minutes)
	@node bench/fast/sockets.mjs $(ARGS)

founding: build ## The founding scenario, simulated: members in three zones register at once (ARGS="--members 150"; default 1,000)
	@$(NODE_TS) --max-old-space-size=16384 --max-semi-space-size=128 bench/services/founding.ts $(ARGS)

leaves: build ## 100,000 leaves of 1,000 simulated members, 2,000 on sockets, and an idle one (10 minutes)
	@node --max-old-space-size=12288 --max-semi-space-size=128 bench/leaves/main.mjs $(ARGS)

overlay: build ## Broadcasts to 1,000 and 10,000 simulated members: copies, times, an account of all deliveries (10 minutes)
	@node bench/overlay/main.mjs $(ARGS)

zones: build ## What a cluster of three zones costs on its WAN links, and what it survives, simulated (5 minutes)
	@node bench/zones/main.mjs $(ARGS)

papers: build ## Published figures beside ours: Demers, SWIM, Lifeguard and more (PAPER=name picks)
	@node bench/papers/main.mjs $(ARGS)

sim-speed: build ## Ten thousand simulated nodes for a minute of theirs: node-periods per second, native and twin
	@node bench/sim/speed.mjs $(ARGS)

##@ Documents, builds and releases

reference: build ## Write docs/reference from the published types (ARGS=--check only compares)
	@$(NODE_TS) scripts/reference/main.ts $(ARGS)

diagrams: build ## Draw all pictures of docs/diagrams from the numbers in docs/data and from the sources
	@node scripts/diagrams/main.mjs $(ARGS)
	@$(if $(ARGS),,$(NODE_TS) scripts/diagrams/performance.ts)

native: $(INSTALLED) ## Build the addon: cmake-js, else node-gyp, else the TypeScript twins serve
	@node scripts/build/native.mjs $(NATIVE_ARGS)

prebuilds: $(INSTALLED) ## Cross-compile the addon for every platform that the package serves (installs a compiler below out/)
	@node scripts/package/prebuilds.mjs $(ARGS)

platforms: build ## The packed package on Windows under Wine and on arm64 under qemu-user (Debian on x64; 10 minutes)
	@node scripts/package/prebuilds.mjs win32-x64 linux-arm64-glibc linux-x64-glibc
	@CI=true node scripts/interop/main.mjs platforms

release-check: ## What a release must pass beside .ci/run. A second run resumes (ARGS=--list)
	@scripts/checks/run.sh release $(ARGS)

record-release: $(INSTALLED) ## Record the stored files of a released commit in test/released (COMMIT=hash; installs PostgreSQL)
	@node scripts/interop/main.mjs --prepare postgres
	@$(NODE_TS) scripts/release/record.ts $(COMMIT)

clean: ## Remove everything that was built (node_modules stays)
	@rm -rf dist modules build out prebuilds coverage *.tgz
