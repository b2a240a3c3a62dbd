# A push or a pull request runs the jobs `check` and `action`. The night runs all jobs, with check-nightly. Before a
# release, start the workflow by hand, with check-all.
#
# Each job installs ccache before it builds, and the Makefile then uses it. The jobs restore and save their caches in
# separate steps, because actions/cache saves only if a job passes. A cache cannot change, so each run has its own key.
name: ci
on:
  push:
    branches: [main] # another branch runs once, as its pull request
  pull_request:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:
    inputs:
      tests:
        description: The tests to run
        type: choice
        options: [check-all, check-nightly]
        default: check-all

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  CCACHE_MAXSIZE: 500M # GitHub evicts a repository's older caches, such as the corpus, when it has too many

jobs:
  check:
    runs-on: ubuntu-latest
    container:
      image: debian:12
      options: --privileged # the local world needs namespaces, FUSE and ptrace
    timeout-minutes: ${{ inputs.tests && 300 || github.event_name == 'schedule' && 120 || 50 }}
    env:
      TESTS: ${{ inputs.tests || github.event_name == 'schedule' && 'check-nightly' || '' }} # empty for a push
      CACHES: |
        ~/.cache/ccache
        ~/.cache/harrow-lint
        build/releases
    steps:
      - name: Install make, git and ccache
        run: apt-get -qq update && apt-get -qq -y --no-install-recommends install make git ccache ca-certificates
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # tests/project/lint.sh compares with the last release
      - uses: ./.github/actions/languages
        with:
          more: ${{ env.TESTS && 'go-nocgo=1.27 rust=1.100 openjdk=25 maven=3.10 nodejs=26' || '' }}
      - name: Restore the caches
        id: caches
        uses: actions/cache/restore@v6
        with:
          path: ${{ env.CACHES }}
          key: check-${{ env.TESTS && 'long' || 'push' }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: |
            check-${{ env.TESTS && 'long' || 'push' }}-
            check-
      - name: Restore the fuzzers' corpus
        id: corpus
        if: env.TESTS != ''
        uses: actions/cache/restore@v6
        with:
          path: build/fuzz/corpus
          key: corpus-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: corpus-
      - name: Trust the checkout, which belongs to another user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Allow user namespaces, which Ubuntu restricts, for the tests as an ordinary user
        run: |
          setting=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          [ ! -e $setting ] || echo 0 >$setting
      - name: Demo
        run: make demo WERROR=-Werror
      - name: Check
        run: .ci/run ${{ env.TESTS }}
      - name: Keep the inputs that crashed a fuzzer
        if: failure() || cancelled()
        uses: actions/upload-artifact@v7
        with:
          name: fuzz-crashes
          path: build/fuzz/found
          if-no-files-found: ignore
      - name: Keep the logs of a failure
        if: failure() || cancelled()
        uses: actions/upload-artifact@v7
        with:
          name: check-logs
          path: build/check
      - name: Save the fuzzers' corpus
        if: always() && steps.corpus.outcome == 'success'
        uses: actions/cache/save@v6
        with:
          path: build/fuzz/corpus
          key: ${{ steps.corpus.outputs.cache-primary-key }}
      - name: Save the caches
        if: always() && steps.caches.outcome == 'success'
        uses: actions/cache/save@v6
        with:
          path: ${{ env.CACHES }}
          key: ${{ steps.caches.outputs.cache-primary-key }}

  # Uses action.yml as docs/guides/ci.md recommends: on Ubuntu, without a container.
  action:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    env:
      CACHES: ~/.cache/ccache
    steps:
      - name: Install ccache
        run: sudo apt-get -qq update && sudo apt-get -qq -y --no-install-recommends install ccache
      - uses: actions/checkout@v7
      - name: Restore the caches
        id: caches
        uses: actions/cache/restore@v6
        with:
          path: ${{ env.CACHES }}
          key: action-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: action-
      - uses: ./
        with:
          path: scenarios/leader-kill.lua
          options: --seeds 1..5
      - name: Check that the suite has run
        run: grep -q '<testcase' harrow-results/junit.xml
      - name: Save the caches
        if: always() && steps.caches.outcome == 'success'
        uses: actions/cache/save@v6
        with:
          path: ${{ env.CACHES }}
          key: ${{ steps.caches.outputs.cache-primary-key }}

  # These systems have llhttp, so they compile the code that Debian 12 does not.
  systems:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    container:
      image: debian:13
      options: --privileged # the systems run in namespaces
    timeout-minutes: 120
    env:
      CACHES: build/systems/ccache # .ci/systems installs ccache in each system
    steps:
      - name: Install make
        run: apt-get -qq update && apt-get -qq -y --no-install-recommends install make ca-certificates
      - uses: actions/checkout@v7
      - name: Restore the caches
        id: caches
        uses: actions/cache/restore@v6
        with:
          path: ${{ env.CACHES }}
          key: systems-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: systems-
      - name: Allow user namespaces, which Ubuntu restricts, for the tests as an ordinary user
        run: |
          setting=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          [ ! -e $setting ] || echo 0 >$setting
      - name: Check other systems
        run: make check-systems
      - name: Save the caches
        if: always() && steps.caches.outcome == 'success'
        uses: actions/cache/save@v6
        with:
          path: ${{ env.CACHES }}
          key: ${{ steps.caches.outputs.cache-primary-key }}

  speed:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    container:
      image: debian:12
    timeout-minutes: 45
    env:
      CACHES: |
        ~/.cache/ccache
        build/releases
    steps:
      - name: Install make, git, jq and ccache
        run: apt-get -qq update && apt-get -qq -y --no-install-recommends install make git jq ccache ca-certificates
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the last release is built from the history
      - uses: ./.github/actions/languages
      - name: Restore the caches
        id: caches
        uses: actions/cache/restore@v6
        with:
          path: ${{ env.CACHES }}
          key: speed-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: speed-
      - name: Trust the checkout, which belongs to another user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Compare the speed with the last release
        run: .ci/deps build && make -j"$(nproc)" bench-compare
      - name: Save the caches
        if: always() && steps.caches.outcome == 'success'
        uses: actions/cache/save@v6
        with:
          path: ${{ env.CACHES }}
          key: ${{ steps.caches.outputs.cache-primary-key }}
