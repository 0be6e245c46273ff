name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
        node: [20, 22, 24]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 40
    steps:
      # Tests compare files byte for byte.
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: ${{ matrix.node }}
          cache: npm
      - if: runner.os == 'Windows'
        # The other tests need /bin/sh and POSIX signals.
        run: choco install make --no-progress && make SHELL=bash build test-pure rig NAME=smoke && make SHELL=bash test-pure TAGS=long
      - if: runner.os != 'Windows'
        run: make test test-long rig NAME=smoke
