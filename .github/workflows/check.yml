# The linters and the quick tests. The slower tiers need system packages: see CONTRIBUTING.md.
name: check

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  check:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        target: [lint, test]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # This Node only runs the setup, which installs the version in package-lock.json.
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          cache: npm
      - run: make ${{ matrix.target }}
