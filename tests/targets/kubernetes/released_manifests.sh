#!/usr/bin/env bash
# The manifests and experiments that an earlier release ran (tests/samples/README.md) are still valid.
# Tier: ci ledger
# Tier: nightly etcd
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
can "released manifests" programs || finish
tar -xzf "$tree/tests/samples/manifests-3291240f.tar.gz" --strip-components 2 "manifests/$1"
# shellcheck source=tests/targets/kubernetes/manifests.bash
. "$tree/tests/targets/kubernetes/manifests.bash"

expect_experiment() { # application, the check that judges it, experiment, options...
    run run "$3.yaml" --target "$1.yaml" --seed 1 --no-report "${@:4}"
    expect_said "$1: $3 takes effect, and is valid" 0 "^  $2 +valid" '^  faults +valid'
}

if [ "$1" = ledger ]; then
    expect_experiment ledger tests kill
elif can "released manifests of etcd" etcd; then
    "$tree/docs/examples/make-image.sh" example-etcd:1 etcd.tar --programs etcd
    HARROW_IMAGES=$PWD/etcd.tar
    expect_experiment etcd linearizable kill-leader --set map=role=leader:leader
    expect_experiment etcd linearizable slow-follower --set map=role=leader:leader
    expect_experiment etcd linearizable split
fi
finish
