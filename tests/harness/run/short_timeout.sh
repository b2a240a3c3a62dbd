#!/usr/bin/env bash
# A correct server recovers, even if its clients' timeout is no longer than the time between two polls.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "probes with a short timeout" programs || finish
can "probes with a short timeout" etcd || finish
run run calm --target etcd --seed 1 --time 1 --set nodes=3 --set min_ops=1 --set timeout=0.1 --no-report
expect_said "a probe is sent at once" 0 'recovers +valid'
finish
