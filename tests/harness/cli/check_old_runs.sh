#!/usr/bin/env bash
# harrow check RUN gives a run with old facts its verdict, or a corrected one (docs/reference/releases.md). The rows
# have the results of the program that wrote the samples. Only a correction of a check may change a row.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

declare -A statuses=([valid]=0 [invalid]=1 [unknown]=2)

# Reads rows: the beginning of a run's name, its verdict, and CHECK=VERDICT for some of its checks. A run without usable
# facts may get the same verdict from its history alone, but it then lacks these checks.
check_sample() { # sample
    local name verdict checks found
    mkdir "$1" && tar -xzf "$tree/tests/samples/$1.tar.gz" -C "$1"
    while read -r name verdict checks; do
        run check "$(basename "$1/store/$name"-*)" --out "$1/store" --json
        found=$(jq -r --arg wanted "$checks" '[.checks[] | "\(.name)=\(.verdict)"] as $all |
            [.verdict, ($wanted | splits(" +") | select(IN($all[])))] | join(" ")' out.txt || true)
        expect_same "$1: $name keeps its results" "$status $found" "${statuses[$verdict]} $verdict $checks"
    done
}

check_sample facts <<'END'
defects-20261230-125322 invalid logs=invalid
defects-20261230-125328 invalid assertions=invalid
END

check_sample facts-5de8f0e5 <<'END'
service-valid     valid   new_leader=valid majority_serves=valid minority_refuses=valid available=valid progress=valid
service-valid     valid   latency=valid throughput=valid success=valid catches_up=valid
calm-valid        valid   stable_leader=valid lag=valid invariants=valid
disks-valid       valid   exits=valid faults=valid
members-valid     valid   members=valid expectations=valid
tests-valid       valid   tests=valid recovers=valid
liveness-invalid  invalid new_leader=invalid available=invalid
levels-invalid    invalid latency=invalid success=valid throughput=valid
messages-invalid  invalid messages=invalid
stale-invalid     invalid linearizable=invalid recovers=valid
recovery-invalid  invalid recovers=invalid linearizable=valid
invariant-invalid invalid invariants=invalid recovers=unknown
lua-invalid       invalid own=invalid expectations=invalid
members-invalid   invalid members=invalid terms=valid
exit-invalid      invalid exits=invalid
protocol-invalid  invalid protocol=invalid
rules-invalid     invalid log_rules=invalid
tests-invalid     invalid tests=invalid
idle-unknown      unknown new_leader=unknown faults=unknown settings=valid
crashes-unknown   unknown crashes=unknown
tests-unknown     unknown tests=unknown
END

check_sample facts-refusals <<<'refusals-invalid invalid recovers=invalid'

check_sample store-9b8cdcd1 <<'END'
twins-valid   valid   invariants=valid linearizable=valid recovers=valid faults=valid
twins-invalid invalid linearizable=invalid exits=valid recovers=valid
metrics-valid valid   linearizable=valid recovers=valid
END

check_sample store-3291240f <<'END'
lies-valid   valid   invariants=valid linearizable=valid recovers=valid faults=valid
lies-invalid invalid linearizable=invalid recovers=valid faults=valid
END

check_sample store-d9414cfa <<'END'
objects-valid  valid   records=valid recovers=valid
aborts-invalid invalid client_programs=invalid records=valid
raises-invalid invalid client_programs=invalid records=valid
hangs-invalid  invalid client_programs=invalid records=valid
secret-valid   valid   recovers=valid tests=valid faults=valid
spares-unknown unknown faults=unknown linearizable=valid
END
finish
