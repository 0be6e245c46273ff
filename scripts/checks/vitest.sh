#!/usr/bin/env bash
# Runs Vitest once. It prints the slowest tests, failures and a summary; in a terminal also a dot for each test.
progress=$([ -t 2 ] && echo dot || echo minimal)
exec scripts/run node_modules/vitest/vitest.mjs run --reporter=./scripts/checks/slowest-tests.ts --reporter="$progress" "$@"
