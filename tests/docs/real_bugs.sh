#!/usr/bin/env bash
# Runs each command in the table of docs/reference/targets.md, and checks that it finds the bug that the row describes.
# A row is skipped if another version of its system is installed. Each night runs a seventh of the rows.
#
#     real_bugs.sh [PATTERN]    only the rows that match the pattern; `others` are all but those of etcd
# Tier: nightly etcd
# Tier: nightly others
# shellcheck source=tests/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

harrow=${HARROW:-$PWD/build/harrow}

# How each bug shows in the reason of its seed, by the first link of its row, or else by its system and version.
declare -A symptoms=(
    ['#18667']='only a failed write|at revision'
    ['#11456']='acquired the lock while'
    ['#18089']='watch: reliable: .*but not the removal'
    ['#15247']='leases: .*after the lease was renewed'
    ['#15271']='watch: resumable: .*but asked for revision'
    ['#20418']='linearizable: .*read by client'
    ['#15220']='watch: (bookmarkable|reliable): '
    ['#17529']='watch: reliable: .*but not'
    ['#17780']='watch: (unique|real-time): '
    ['#20221']='watch: resumable: .*but asked for revision'
    ['#20271']='exited by itself|panic'
    ['#4320']='linearizable: '
    ['#7564']='was acknowledged, but is missing|stream not found'
    ['NATS 2.15.1']='append: .*(twice|failed but there)'
    ['diverging replicas']='assertions: .*would lose commits'
    ['torn key']='recovers: .*(message authentication failed|exited by itself with status 2)'
    ['false corrupt alarm']='recovers: .*corrupt cluster'
    ['unsynced member folder']='append: .*(was acknowledged, but is missing|has another element)'
    ['unsynced epoch']='recovers: .*is older than the last zxid'
    ['unsynced log']='was acknowledged, but is missing'
    ['#5177']='recovers: .*exited by itself'
    ['ZOOKEEPER-2310']='recovers: .*exited by itself'
    ['Vault 2.0.1']='linearizable: .*read by client'
    ['Jepsen 2020']='list-append: G2-item'
    ['Jepsen 2023']='list-append: .*lost-update'
    ['Jepsen 2026']='list-append: .*not read-committed'
    ['Jepsen 2026, P4']='list-append: .*lost-update'
    ['#503']='majority_serves: .*served no request'
    ['#3489']='recovers: .*exited by itself'
)

export CHECKPOINT_DISABLE=1 # HashiCorp's programs never check for updates

installed_version() { # of a system
    case $1 in
    PostgreSQL) /opt/postgresql-12.3/bin/postgres --version 2>/dev/null ;;
    etcd) etcd --version ;;
    NATS) PATH=$PATH:/usr/sbin nats-server --version ;;
    Redis) redis-server --version ;;
    MariaDB) dpkg-query -W -f '${Version}' mariadb-server-core ;;
    hashicorp/raft) command -v raft-kv && dpkg-query -W -f '${Version}' golang-github-hashicorp-raft-dev ;;
    ZooKeeper) dpkg-query -W -f '${Version}' libzookeeper-java ;;
    *) "${1,,}" version ;;
    esac
}

# The benchmark must count the seed that has just failed for this bug, and so for no other. Its row comes first.
check_recognition() { # REPORT WORDS_OF_THE_HUNT...
    local seed what="the benchmark recognizes $1"
    seed=$(sed -n 's/^  seed \([0-9]*\).*/\1/p' "$temporary/out.txt" | sort -n | head -n 1)
    "$harrow" bench "${@:2:$#-2}" "$seed..$seed" >"$temporary/bench.txt" 2>&1 || true
    if grep -m 1 '^  #' "$temporary/bench.txt" | grep -E "^  $1 +(yes|no) +found"; then
        ok "$what"
    else
        not_ok "$what" "$(cat "$temporary/bench.txt")"
    fi
}

# Prints the reason of the seed that has just failed. The reason of an outage lacks the errors that the clients got.
describe_failure() {
    sed -n 's/^ \+\(first \)\?seed [0-9]*: //p' "$temporary/out.txt"
    grep -q 'cause: available' "$temporary/out.txt" || return 0
    "$harrow" show last --out "$temporary/store" | grep '^ *failed: ' || true
}

check_row() { # a row of the table
    # shellcheck disable=SC2016 # the backquotes are Markdown
    local pattern='^\| ([A-Za-z/]+) ([0-9.]+), ([^[|]*\[([^]]+)\])?[^|]*\| `harrow (hunt [^`]*)`' status=0 words
    if ! [[ $1 =~ $pattern ]]; then
        not_ok "a row names a system, a version and a hunt" "$1"
        return
    fi
    local system=${BASH_REMATCH[1]} version=${BASH_REMATCH[2]} report=${BASH_REMATCH[4]}
    local symptom=${symptoms[${report:-$system $version}]}
    local what="a hunt finds ${report:-the bug} of $system $version"
    read -ra words <<<"${BASH_REMATCH[5]}"
    [ "$system" != hashicorp/raft ] || build_raft_service
    if [[ $(installed_version "$system" 2>&1) != *"$version"* ]]; then
        skip "$what: that version is not installed"
        return
    fi
    # The first seed fails, so a second worker would only waste a run.
    "$harrow" "${words[@]}" -j 1 --no-shrink --no-report --out "$temporary/store" >"$temporary/out.txt" 2>&1 ||
        status=$?
    if [ "$status" -eq 1 ] && describe_failure | grep -E "$symptom"; then
        ok "$what"
        if grep -q "BUG([A-Z]*, ${report#\#}," harness/cli/bench/known_bugs.def; then
            check_recognition "$report" "${words[@]}"
        fi
    else
        not_ok "$what" "status $status: $(head -n 20 "$temporary/out.txt")"
    fi
}

choice=(-- "${1:-.}")
[ "${1:-}" != others ] || choice=(-v etcd)
mapfile -t rows < <(grep '`harrow ' docs/reference/targets.md | grep '^|' | grep -E "${choice[@]}")
[ ${#rows[@]} -gt 0 ] || not_ok "the table has rows"
mapfile -t rows < <(printf '%s\n' "${rows[@]}" | due_today)
[ ${#rows[@]} -gt 0 ] || skip "real bugs: none of these rows is due today"
for row in "${rows[@]}"; do check_row "$row"; done
finish
