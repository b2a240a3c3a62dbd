#!/usr/bin/env bash
# No correct system is ever invalid. Each round runs every shipped scenario once, on a bundled protocol or the correct
# toy, with changes that must not matter. A case's seed is its round and scenario, so a new scenario changes no other.
# It also runs the scenario `shapes` on a sharded store, a leaderless one, a primary with replicas, and two tiers.
#
#     tests/trust/correct.sh FIRST [LAST [PATTERN]]    these rounds, of the scenarios whose names match
#     tests/trust/correct.sh rounds                    up to three rounds, as the runner says
#     tests/trust/correct.sh sample                    half of one round
#     tests/trust/correct.sh wrap NAME                 prints the scenario inside correct.lua
#
# With CASES=FILE, it appends the outcome, the processor time and the command of each case to that file. A case that
# needs more than CASE_SECONDS (20) of processor time runs again with an early SIGTERM, and is listed as unfinished.
# Tier: nightly sample
# Tier: nightly rounds
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

wrap() { sed "/^-- SCENARIO$/r $tree/scenarios/$1.lua" "$tree/tests/trust/correct.lua"; }
if [ "${1:-}" = wrap ]; then
    wrap "$2"
    exit
fi
sample=''
if [ "${1:-sample}" = sample ]; then
    sample=yes
    set -- $(($(first_seed) + 4))
elif [ "$1" = rounds ]; then
    set -- "$(first_seed)" "$(last_seed 3)"
fi

# Known faults of the protocols or the simulated Linux. Each has a pattern for "COMMAND: WHY", its cause in words, and a
# case that shows it. The sample runs that case, so an entry must go when its fault is fixed.
expected_failures=()

# Sets $drawn to one of the arguments, and uses up a byte of $entropy.
draw() {
    local index=$((16#${entropy:0:2} % $# + 1))
    drawn=${!index} entropy=${entropy:2}
}

# Sets $arguments, and the changes that are no arguments: $wrapped, $folder and $stop.
draw_case() { # ROUND SCENARIO SECONDS
    local text targets=("${bundled[@]}") target seconds=$3 patience=1 length
    text=$(<"$tree/scenarios/$2.lua")
    wrapped='' folder=. stop=''
    [[ ! $text =~ $ordered ]] || targets=("${with_order[@]}")
    [[ ! $text =~ $changes_members ]] || targets=(raft multipaxos)
    draw "${targets[@]}"
    target=$drawn
    if [[ $toy && ${entropy:60:1} == [01] && $text =~ $single_keys && ! $text =~ $not_for_toy ]]; then
        target=$toy seconds=12 patience=2
    fi
    arguments=(--target "$target" --seed "$1")
    [ "$target" != "$toy" ] || arguments+=(--set pace=10) # Python needs much processor time

    draw long short short - - - - -
    length=$drawn
    draw 1 1000 - - - -
    [[ $drawn != 1 || ! $text =~ $has_roles ]] || drawn=-
    [ "$drawn" = - ] || arguments+=(--set "clients=$drawn")
    if [ "$drawn" = 1000 ]; then # some cases would take minutes
        [ "$length" != long ] || length=-
        [[ ! $text =~ $load_grows ]] || length=short
        [[ ! $text =~ costs?\ = ]] || patience=40 # each request waits for the processor behind all others
    fi
    [ "$length" != long ] || arguments+=(--time "$(awk "BEGIN { print $seconds * 10 }")")
    [ "$length" != short ] || arguments+=(--time "$(awk "BEGIN { print $seconds / 10 }")" --set min_ops=1)
    [[ $length != - || $seconds == "$3" ]] || arguments+=(--time "$seconds")

    draw 1 15 - - - -
    [[ $drawn$length != 15long ]] || drawn=-
    [[ $drawn != 1 || ! $text =~ $needs_peers ]] || drawn=-
    [ "$drawn" = - ] || arguments+=(--set "nodes=$drawn") wrapped=yes
    [ "$drawn" != 15 ] || patience=$((patience * 3))

    draw 0.01 0.04 - - - - - -
    [ "$drawn" = - ] || arguments+=(--set "slow=$drawn") wrapped=yes
    [ "$drawn" != 0.01 ] || patience=$((patience * 2))
    [ "$drawn" != 0.04 ] || patience=$((patience * 6))
    [ $patience -eq 1 ] || arguments+=(--set "patience=$patience") wrapped=yes

    draw binary - - -
    [[ $drawn != binary || $text != *'workload = register '* ]] || arguments+=(--set binary=true) wrapped=yes

    draw "another földer/a:b,c" . . . . .
    folder=$drawn

    draw TERM INT - - - - - - - -
    [[ $drawn == - || $length == short ]] ||
        printf -v stop 'timeout --preserve-status -s %s 0.%03d' "$drawn" $((16#${entropy:0:2} + 20))
}

# Runs the drawn case. Sets $command, $why, and $outcome: a verdict, or refused, stopped, unfinished or broken.
run_case() { # SCENARIO PROCESSOR_SECONDS
    local scenario=$1 TIMEFORMAT='%U %S'
    command=''
    mkdir -p "$folder"
    [ "$folder" = . ] || command="mkdir -p '$folder' && "
    if [[ $wrapped || $folder != . ]]; then
        scenario=$folder/$1.lua
        if [ "$wrapped" ]; then
            wrap "$1" >"$scenario"
            command+="tests/trust/correct.sh wrap $1 >'$scenario' && "
        else
            cp "$tree/scenarios/$1.lua" "$scenario"
            command+="cp scenarios/$1.lua '$scenario' && "
        fi
    fi
    command+="${stop:+$stop }harrow run '$scenario' ${arguments[*]}"
    read -ra as <<<"prlimit --cpu=$2 $stop"
    { time run run "$scenario" "${arguments[@]}" --no-report --json --out "$folder/store"; } 2>time.txt
    rm -rf "$folder/store" "$folder/$1.lua"
    why=$(jq -r .why out.txt 2>/dev/null || true)
    why=${why:-$err}
    case $status${stop:+ stopped} in
    0*) outcome=valid ;;
    1 | '1 stopped') outcome=invalid ;;
    2 | '2 stopped') outcome=unknown ;;
    254*) outcome=refused ;; # such as a new member for a cluster of fifteen
    '130 stopped' | '143 stopped') outcome=stopped ;; # before the run began
    137*) outcome=unfinished ;;
    *) outcome=broken ;;
    esac
}

# Prints the cause if the failure is a known one.
known_cause() {
    local i
    for ((i = 0; i < ${#expected_failures[@]}; i += 3)); do
        says "$command: $why" "${expected_failures[i]}" && echo "${expected_failures[i + 1]}" && return
    done
    return 1
}

# Like run_case, but a known failure has the outcome "expected" and sets $cause. A case that is only slow must still end
# after SIGTERM, within the minute that a check may take, and must not be invalid by then.
judge_case() { # SCENARIO
    local limit=${CASE_SECONDS:-20}
    run_case "$1" "$limit"
    if [ $outcome = unfinished ]; then
        stop="timeout --preserve-status -s TERM $(((limit + 3) / 4))"
        run_case "$1" $((limit + 80))
        case $outcome in
        unfinished) outcome=broken why='it does not end after SIGTERM' ;;
        valid | unknown | stopped) outcome=unfinished ;;
        esac
    fi
    if [ $outcome = invalid ] && cause=$(known_cause); then outcome=expected; fi
}

expect_outcome() { # WHAT OUTCOME CASE
    local name words
    read -r name words <<<"$3"
    read -ra arguments <<<"$words"
    wrapped=yes folder=. stop=''
    judge_case "$name"
    if [ $outcome = "$2" ]; then ok "$1"; else not_ok "$1" "$command"$'\n'"$outcome: $why"; fi
}

# What the scenarios need, so that few cases are refused.
ordered='workload = (queue|jobs|lock|election|leases|heartbeats|watch|registry|history|revisions) '
single_keys='workload = (register|append|counter|set) '
not_for_toy='think =|disk\.|operator\.|moments\(|churn'
changes_members='churn|spares|operator\.(replace|reconcile|evacuate)'
needs_peers='partition\.|isolate|follower|without|destroy|operator\.(replace|evacuate)'
has_roles='gen\.reserve|workload = (log|jobs|leases|heartbeats|watch|registry) '
load_grows='think =|each_client|gen\.reserve|workload = (jobs|lock|election|leases|heartbeats|registry) '
not_bundled='^  needs = |process\.preempt|operator\.upgrade'
mapfile -t bundled < <(protocols)
mapfile -t with_order < <(protocols | grep -vx epaxos)
toy=tests/trust/toy/toy.lua
if [ ! -x /usr/bin/python3 ]; then
    skip "the correct toy: python3 is not installed"
    toy=
fi
[ -z "$toy" ] || can "the correct toy" 'local|programs' || toy=
ln -s "$tree/tests" tests # so that the printed commands work in the tree

run scenarios --json
mapfile -t scenarios < <(jq -r --arg only "${3:-}" '.[] | select(.name | test($only)) | "\(.name) \(.time)"' out.txt)
declare -A count=([valid]=0)
cases=0 wrong=''

count_case() { # SCENARIO
    judge_case "$1"
    case $outcome in
    expected) echo "# expected failure, because $cause: $command" ;;
    unfinished) echo "# unfinished: $command" ;;
    refused) echo "# refused: $command: ${why##*$'\n'}" ;;
    invalid | broken) wrong+="$command"$'\n'"    status $status: $why"$'\n' ;;
    esac
    if [ $outcome = unknown ] && jq -e 'all(.checks[]; .verdict == "valid" or .not_exercised)' out.txt >/dev/null; then
        outcome=not-exercised
    fi
    [ -z "${CASES:-}" ] ||
        printf '%s\t%s\t%s\t%s\n' $outcome "$(tail -n 1 time.txt)" "$command" "${why//$'\n'/ }" >>"$CASES"
    count[$outcome]=$((${count[$outcome]:-0} + 1)) cases=$((cases + 1))
}

for round in $(seq "$1" "${2:-$1}"); do
    for line in "${scenarios[@]}"; do
        read -r name seconds <<<"$line"
        ! grep -Eq "$not_bundled" "$tree/scenarios/$name.lua" || continue
        entropy=$(sha256sum <<<"$round $name")
        [[ -z $sample || ${entropy:61:1} == [89a-f] ]] || continue
        draw_case "$round" "$name" "$seconds"
        count_case "$name"
    done
    [[ $toy && shapes =~ ${3:-} ]] || continue
    for target in shapes.lua:shape={shards,leaderless,primary} tiers.lua; do
        arguments=(--target "tests/trust/toy/$target" --seed "$round") wrapped='' folder=. stop=''
        count_case tests/trust/shapes.lua
    done
done
for outcome in "${!count[@]}"; do echo "# ${count[$outcome]} of $cases $outcome"; done | sort -k 5
expect_none "no correct system is invalid, and harrow does not fail" "${wrong%$'\n'}"
expect "at least half of the cases are valid" [ $((2 * count[valid])) -ge $((cases > 0 ? cases : 1)) ]
expect "at most one case in twenty is unfinished" [ "${count[unfinished]:-0}" -le $(((cases + 19) / 20)) ]
if [ "$sample" ]; then
    expect_outcome "rolling-restart waits for a transfer over slow links" valid \
        "rolling-restart --target chain --seed 1 --time 25 --set slow=0.04 --set patience=6 --set min_ops=1"
    expect_outcome "a read may wait at a slow follower that serves reads" valid \
        "slow-follower --target zab --seed 2 --set clients=1000"
    expect_outcome "a follower has a fault until the queue of its slow link is empty" valid \
        "slow-follower --target zab --seed 1 --set clients=1000"
    expect_outcome "a node may have to catch up before it can lead" unknown \
        "figure-eight --target vr --seed 9 --time 600"
    expect_outcome "an operator notices a slow region under a light load" valid \
        "slow-region --target multipaxos --seed 15 --set clients=1 --set min_ops=1 --set slow=0.01 --time 120"
    expect_outcome "the proposers of Basic Paxos do not outbid each other on slow links" valid \
        "calm --target paxos --seed 1 --set slow=0.01 --set patience=2"
    expect_outcome "EPaxos serves again soon after a restart on slow links" valid \
        "leader-restart --target epaxos --seed 18 --time 40 --set slow=0.04 --set patience=6 --set binary=true"
    expect_outcome "an evacuation needs members that can change" refused \
        "slow-region --target paxos --seed 1 --set patience=2"
    for ((i = 0; i < ${#expected_failures[@]}; i += 3)); do
        expect_outcome "it is still true that ${expected_failures[i + 1]}" expected "${expected_failures[i + 2]}"
    done
    planted="calm --target raft --seed 1 --time 5 --mutant raft/one-node-refuses-writes"
    expect_outcome "a planted bug is not an expected failure" invalid "$planted"
    expected_failures=('--mutant raft/one-node.*: (success|recovers): ' 'the bug is planted' "$planted")
    expect_outcome "unless an entry matches its command and its reason" expected "$planted"
    expected_failures[0]='--mutant raft/one-node.*: linearizable: '
    expect_outcome "the command alone does not suffice" invalid "$planted"
    CASE_SECONDS=1 expect_outcome "a slow case is stopped" unfinished "calm --seed 1 --time 86400"
fi
finish
