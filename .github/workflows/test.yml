# The quick tests. .ci/run also runs the slow ones, and those that need a whole machine.
# After a change here, run `make lint-workflow`.
name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        python: ["3.11", "3.12", "3.13", "3.14", "3.15"]
    container:
      # Debian, because `make test` takes MicroPython from its packages.
      image: python:${{ matrix.python }}-bookworm
      # Tests wait until killed processes are gone, so process 1 must collect orphans.
      options: --init
    steps:
      - uses: actions/checkout@v7
        with:
          # The compatibility tests take the code of earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Let git read the clone, whose folder belongs to a user outside the container
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Install Node.js, with which JavaScript is checked
        uses: actions/setup-node@v7
        with:
          node-version: 26
      # GitHub sets the variable CI, so a test fails if it misses a program.
      - name: Install the programs that tests use
        run: apt-get update && make test-programs
      - run: make test
