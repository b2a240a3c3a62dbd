#!/usr/bin/env bash
# An ordinary user runs the three experiments of docs/guides/experiments.md on the example's StatefulSet of etcd.
# Tier: ci sim kill-leader
# Tier: nightly includes-lower sim kill-leader split slow-follower
# Tier: nightly real-time local kill-leader split slow-follower
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
world=$1
shift

cp -r "$tree/docs/examples" .
cd examples/kubernetes
as_ordinary_user "the example of manifests" || finish
export HOME=$temporary TMPDIR=$temporary XDG_CACHE_HOME=$temporary/cache HARROW_IMAGES=$PWD/etcd.tar
can "the example of manifests" 'programs|local|etcd' || finish
"${as[@]}" ../make-image.sh example-etcd:1 etcd.tar --programs etcd

for experiment; do
    map=(--set map=role=leader:leader)
    [ "$experiment" != split ] || map=()
    run run "$experiment.yaml" --target etcd.yaml --world "$world" --seed 1 --no-report "${map[@]}"
    expect_valid "$world: $experiment is valid"
    expect_says "$world: its history is linearizable" "$out" '^  linearizable +valid'
    expect_says "$world: and its fault took effect" "$out" '^  faults +valid'
    [ "$world" = sim ] || continue
    run replay last
    expect_said "and it replays" 0 same
done
finish
