#!/usr/bin/env bash
# The targets postgres and mariadb give their known answers. Without the argument check-all, only two short runs of
# PostgreSQL. HARROW names the program.
# Tier: ci
# Tier: weekly includes-lower check-all
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

part=${1:-check}
export XDG_CACHE_HOME=$temporary/cache

run_once() { run run "$@" --seed 1 --out store --no-report; }
valid='list-append +valid'

check_postgres() {
    local short=(--time 2 --set clients=4 --set min_ops=50) fault
    run_once isolation --target postgres "${short[@]}"
    expect_said "postgres: serializable is valid" 0 "$valid"
    run_once isolation --target postgres:isolation=read-committed "${short[@]}" --set rate=400
    expect_said "postgres: read committed has read skew" 1 'G-single'
    [ "$part" = check-all ] || return 0
    run_once isolation --target postgres:isolation=repeatable-read
    expect_said "postgres: repeatable read has write skew" 1 'G2-item'
    run_once isolation --target postgres:isolation=repeatable-read --set consistency=snapshot-isolation
    expect_said "and is valid as snapshot isolation" 0 "$valid"
    for fault in kill power; do
        [ $fault = kill ] || can "postgres: a power loss" fuse || continue
        run_once isolation --target postgres --set fault=$fault --repeat 2
        expect_said "postgres: serializable is valid with the fault $fault, and repeats" 0 "$valid"
    done
    if can "postgres: a power loss without fsync" fuse; then
        run_once isolation --target postgres:fsync=off --set fault=power
        expect_said "postgres: without fsync, a power loss destroys data" 1 '(list-append|recovers) +invalid'
    fi
    run_once isolation --target postgres:standbys=synchronous --set nodes=3 --set fault=partition
    expect_said "postgres: with standbys, partitions are valid" 0 "$valid"
    run_once isolation --target postgres --set nodes=2 --set clients=4 --set min_ops=10 --world local
    expect_valid "postgres: serializable is valid in real time"
}

check_mariadb() { # tests/docs/real_bugs.sh has more
    run_once isolation --target mariadb:isolation=serializable --time 5
    expect_said "mariadb: serializable is valid on one node" 0 "$valid"
    run_once calm --target mariadb --set nodes=1 --time 3 --set clients=4 --set min_ops=100
    expect_said "mariadb: single keys are linearizable" 0 'linearizable +valid'
    mkdir without-rsync
    ln -s "$(command -v mariadb)" "$(command -v mariadb-install-db)" without-rsync
    expect_says "mariadb: Galera is refused if a node could not rejoin" \
        "$(PATH=$PWD/without-rsync "$harrow" run calm --target mariadb 2>&1)" 'Galera needs the command rsync'
    can "mariadb: a power loss" fuse || return 0
    run_once isolation --target mariadb --set nodes=3 --set fault=power --set consistency=read-committed --time 6
    expect_said "mariadb: Galera keeps what it has flushed" 0 "$valid"
}

can "SQL databases" 'local|programs' || finish
if can postgres postgres; then check_postgres; fi
if [ "$part" = check-all ] && can mariadb mariadb; then check_mariadb; fi
finish
