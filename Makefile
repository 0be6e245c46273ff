# The one entrance. Each target installs and builds what it needs first, so it works on a fresh clone.
# `make help` prints the lines that begin with "#:".
SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.PHONY: $(shell sed -n 's/^\([a-z-]*\):.*/\1/p' $(MAKEFILE_LIST))

ARGS ?=
SEED ?= 1
SEEDS ?= 200
MINUTES ?= 10
TAGS ?= !long
# Only from the command line, because some systems set NAME in the environment.
NAME :=
RUN := scripts/run
HEARSAY := node dist/cli/main.js
VITEST := scripts/checks/vitest.sh
INSTALLED := node_modules/.hearsay-installed

# Runs npm only when the lock file is newer than the last installation.
$(INSTALLED): package-lock.json
	@npm ci --no-audit --no-fund --loglevel=error
	@touch $@

help:
	@sed -n 's/^#: //p' $(MAKEFILE_LIST)

#: Try it. Flags go into ARGS, as in: make gossip ARGS="--nodes 50"
#:   gossip                    a cluster on this machine: joins, a rumor, a crash
gossip: build
	@$(HEARSAY) gossip $(ARGS)

#:   membership, anti-entropy  members come and go; a map repairs itself
membership: build
	@$(HEARSAY) membership $(ARGS)

anti-entropy: build
	@$(HEARSAY) anti-entropy $(ARGS)

#:   services, datacenters     service discovery; one cluster in three zones
services: build
	$(if $(ARGS),$(error make services takes no ARGS. To measure: make bench NAME=services ARGS="$(ARGS)"))
	@node examples/services/main.mjs

datacenters: build
	@node examples/datacenters/main.mjs $(ARGS)

#:   shards, chat              counters through faults; the example application
shards: build
	@$(RUN) scripts/shards/main.ts

chat: build
	@$(RUN) examples/chat/main.ts

#:   loadtest                  10,000 nodes on sockets (6 GiB), some killed
loadtest: build
	@$(HEARSAY) loadtest --nodes 10000 $(if $(findstring --simulate,$(ARGS)),,--keys) $(ARGS)

#:   bench                     benchmarks; NAME=list shows them, NAME=... runs one
bench: build
	@$(RUN) bench/table.ts '$(or $(NAME),engine)' $(ARGS)

#: Change it
#:   quick                     before a commit: lint and the tests of your change
quick: $(INSTALLED) native
	@$(RUN) scripts/checks/main.ts commit $(ARGS)

#:   test, test-long           the short tests, with lint; the other tests
test: build
ifdef ARGS
	@$(MAKE) --no-print-directory check
	@$(VITEST) $(ARGS)
else
	@$(MAKE) --no-print-directory -j3 check test-pure test-system
endif

test-long: build
	@$(MAKE) --no-print-directory -j2 test-pure test-system TAGS=long

#:   test-pure, test-system    their halves: in virtual time; with sockets
# The tests in virtual time take the processors while the others wait for sockets and processes.
# Both runs would write one cache of durations, and the others need it more, to start their longest files first.
test-pure:
	@$(VITEST) --project=pure --no-cache --tags-filter='$(TAGS)'

test-system:
	@$(VITEST) --project='!pure' --tags-filter='$(TAGS)'

#:   check, format             check types, lint and format; fix what can be fixed
check: $(INSTALLED)
	@$(RUN) scripts/checks/lint.mjs

format: $(INSTALLED)
	@$(RUN) scripts/checks/lint.mjs --fix

#:   build, native, clean      build dist/ and the addon; the addon; remove builds
build: $(INSTALLED) native
	@$(RUN) scripts/build/main.mjs

native: $(INSTALLED)
	@$(RUN) scripts/build/native.mjs $(NATIVE_ARGS)

clean:
	@rm -rf dist build out prebuilds coverage *.tgz

#:   reference, diagrams       write docs/reference; draw docs/diagrams
reference: build
	@$(RUN) scripts/reference/main.ts $(ARGS)

diagrams: build
	@$(RUN) scripts/diagrams/main.mjs $(ARGS)
	@$(if $(ARGS),,$(RUN) scripts/diagrams/performance.ts)

#: Look for bugs (docs/internals/testing.md)
#:   sim, sim-swarm, search    trials: one (SEED=7), many (SEEDS=200), new seeds
sim: build
	@$(RUN) scripts/sim/main.ts sim --seed $(SEED) $(ARGS)

sim-swarm: build
	@$(RUN) scripts/sim/main.ts sim-swarm --seeds $(SEEDS) $(ARGS)

search: $(INSTALLED)
	@nice -n 19 $(RUN) scripts/search/main.ts --minutes $(MINUTES) $(ARGS)

#:   sim-diff, sim-mixed       trials compared or mixed with BASE=commit
sim-diff: $(INSTALLED)
	@$(RUN) scripts/sim/diff.ts '$(BASE)' --seeds $(SEEDS) $(ARGS)

sim-mixed: $(INSTALLED)
	@$(RUN) scripts/sim/mixed.ts '$(BASE)' --seeds $(SEEDS) $(ARGS)

#:   compare                   what programs find worse than on the last release
compare: build
	@$(RUN) scripts/compare/main.ts '$(BASE)' $(ARGS)

#:   interop, chaos            beside real programs; processes under faults
interop: build
	@$(RUN) scripts/interop/main.mjs $(ARGS)

chaos: build
	@$(RUN) scripts/chaos/main.ts $(ARGS)

#:   rig                       lists the other test rigs; NAME=... runs one
rig: build
	@$(RUN) scripts/checks/rigs.ts '$(NAME)' $(ARGS)

#: Release it
#:   release-check, figures    the checks beyond .ci/run; measure published tables
release-check:
	@scripts/checks/run.sh release $(ARGS)

figures:
	@scripts/checks/run.sh figures $(ARGS)

#:   prebuilds                 cross-compile the addon for every platform
prebuilds: $(INSTALLED)
	@$(RUN) scripts/package/prebuilds.mjs $(ARGS)
