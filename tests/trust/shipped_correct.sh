#!/usr/bin/env bash
# No shipped target is invalid after a fault of up to 20 s that it promises to survive. Each round runs shipped.lua once
# on each target. Eight rounds cover each fault on a leader and on a follower.
#
#     tests/trust/shipped_correct.sh [FIRST LAST [TARGET...]]
#
# Tier: ci 7 7 etcd redis
# Tier: nightly includes-lower
# Tier: nightly regression 114710530 114710530 nats
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

export XDG_CACHE_HOME=$temporary/cache CHECKPOINT_DISABLE=1
faults=(kill pause cut unplug)
lengths=(20 3 13 20 7) # TCP waits longest for its next retransmission after 13 s

run_case() { # TARGET ROUND
    local target=$1 who=leader fault=${faults[$2 % 4]} seconds=${lengths[$2 % 5]} options=()
    [ $(($2 / 4 % 2)) = 1 ] || who=follower
    case $target in
    redis) target+=:appendfsync=always ;;
    redis-sentinel) who=follower ;; # a failover may lose writes
    kubernetes | mariadb) who=random ;;
    serf) who=random options=(--set gossip=true) ;;
    esac
    options+=(--target "$target" --seed "$2" --set "fault=$fault" --set "who=$who" --set "seconds=$seconds")
    run run "$tree/tests/trust/shipped.lua" "${options[@]}" --no-report
    # A stale read leaves the run unknown if the system promises no more.
    if [ "$status" = 2 ] &&
        ! grep -E '^  [a-z_-]+ +unknown ' out.txt | grep -v 'linearizable .*promises' >/dev/null; then
        status=0
    fi
    # A real bug of that library (docs/reference/targets.md). All other checks must still be valid.
    if [ "$target $fault $status" = "hashicorp-raft pause 1" ] &&
        ! grep -E '^  [a-z_-]+ +(invalid|unknown) ' out.txt | grep -v 'log_rules .*the term of n. fell' >/dev/null; then
        status=0
    fi
    expect_said "harrow run tests/trust/shipped.lua ${options[*]}" 0 'recovers +valid'
}

first=${1:-$(first_seed)} last=${2:-$(last_seed 8)} targets=("${@:3}")
[ $# -gt 2 ] || mapfile -t targets < <(basename -s .lua "$tree"/targets/shipped/*.lua)
for name in "${targets[@]}"; do
    [ "$name" != hashicorp-raft ] || build_raft_service
    can "$name" "local|programs|$name" || continue
    for round in $(seq "$first" "$last"); do run_case "$name" "$round"; done
done
finish
