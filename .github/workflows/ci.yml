name: ci
on:
  push:
  pull_request:
  schedule:
    - cron: "17 3 * * *" # nightly: check-all, check-systems and bench-compare

jobs:
  check:
    runs-on: ubuntu-latest
    container:
      image: debian:12
      options: --privileged # the local world needs namespaces, FUSE and ptrace
    timeout-minutes: ${{ github.event_name == 'schedule' && 180 || 45 }}
    steps:
      - name: Install make and git
        run: apt-get -qq update && apt-get -qq -y --no-install-recommends install make git ca-certificates
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # tests/project/lint.sh compares with the last release
      - uses: actions/cache@v5
        with:
          path: ~/.cache/ccache
          key: ccache-${{ github.run_id }}
          restore-keys: ccache-
      - name: Trust the checkout, which belongs to another user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Allow user namespaces, which Ubuntu 24.04 restricts, for the tests as an ordinary user
        run: |
          setting=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          [ ! -e $setting ] || echo 0 >$setting
      - name: Demo
        run: make demo WERROR=-Werror
      - name: Check
        run: .ci/run ${{ github.event_name == 'schedule' && 'check-all' || 'check' }}
      - name: Keep the logs of a failure
        if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: check-logs
          path: build/check

  systems:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    container:
      image: debian:13
      options: --privileged # the systems run in namespaces
    timeout-minutes: 120
    steps:
      - name: Install make
        run: apt-get -qq update && apt-get -qq -y --no-install-recommends install make ca-certificates
      - uses: actions/checkout@v6
      - name: Allow user namespaces, which Ubuntu 24.04 restricts, for the tests as an ordinary user
        run: |
          setting=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          [ ! -e $setting ] || echo 0 >$setting
      - name: Check other systems
        run: make check-systems

  speed:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    container:
      image: debian:12
    timeout-minutes: 45
    steps:
      - name: Install make, git and jq
        run: apt-get -qq update && apt-get -qq -y --no-install-recommends install make git jq ca-certificates
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the last release is built from the history
      - name: Trust the checkout, which belongs to another user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Compare the speed with the last release
        run: .ci/deps build && make -j"$(nproc)" bench-compare
