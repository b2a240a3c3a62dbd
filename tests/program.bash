# What the tests of the program share: running it in a folder of its own, and checking the result.
# shellcheck shell=bash source=tests/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

harrow=${HARROW:-$PWD/build/harrow}
[ -x "$harrow" ] || { not_ok "there is a program to test" "$harrow is not there; run make"; finish; }
cd "${temporary:?}"

export CI=true # harrow then prints whole results; tests/harness/cli/screen.sh tests the short form

as=() # a command that changes the user for `run`

# A subshell cannot count a failure, and its output may be captured. So crashes go to a file, which `finish` reports.
crash_log=$temporary/.crashes
report_crashes() {
    [ -e "$crash_log" ] || return 0
    not_ok "no command crashes" "$(<"$crash_log")"
    rm -f "$crash_log"
}
finish() {
    report_crashes
    exit $((failures > 0))
}
trap 'report_crashes; rm -rf "$temporary"' EXIT # for a test without `finish`; the runner reads its "not ok"

# Status 255 is not a crash, because a full disk causes it, too. Nor are the signals that tests send, such as SIGKILL.
# Only the text shows a sanitizer's report, which has status 1 like an invalid run, or the crash of a hunt's worker.
# A node's report that harrow quotes does not begin a line.
last_run_crashed() {
    local report=$'\n''((==[0-9]+==ERROR|SUMMARY): [A-Za-z]+Sanitizer|[^[:space:]]+:[0-9]+: runtime error): '
    case $((status - 128)) in
    4 | 5 | 6 | 7 | 8 | 11 | 31) return 0 ;; # SIGILL, SIGTRAP, SIGABRT, SIGBUS, SIGFPE, SIGSEGV, SIGSYS
    esac
    [[ $'\n'$err =~ $report ]] || [[ $status -ne 0 && $out$err == *'harrow crashed in this run'* ]]
}

# Runs a command; its status is in $status, its standard output in $out and out.txt, its standard error in $err and
# err.txt. A crash of the command fails the test, whatever the test expects.
capture() {
    status=0
    "$@" >out.txt 2>err.txt </dev/null || status=$?
    out=$(<out.txt) err=$(<err.txt)
    ! last_run_crashed || { echo "$*" && evidence; } >>"$crash_log"
}
run() { capture "${as[@]}" "$harrow" "$@"; }
# shrink_into FILE ARGUMENTS...: runs a hunt or `shrink`, and copies the shrunk scenario, if there is one.
shrink_into() {
    local pattern=$'\nshrunk +harrow run ([^ ]+)'
    run "${@:2}"
    [[ ! $out$'\n'$err =~ $pattern ]] || cp "${BASH_REMATCH[1]}" "$1"
}
evidence() { [ -z "${status:-}" ] || { printf 'status %s\n' "$status" && tail -n 60 out.txt err.txt; }; }

# expect WHAT CONDITION...: a condition is a command, such as: [ "$a" = "$b" ]
expect() {
    if "${@:2}"; then ok "$1"; else not_ok "$1" "$(evidence)"; fi
}
# expect_status WHAT STATUS: of the last run.
expect_status() { expect "$1" [ "$status" -eq "$2" ]; }
# expect_says WHAT TEXT PATTERN
expect_says() {
    if says "$2" "$3"; then ok "$1"; else not_ok "$1" "no '$3' in: $2"; fi
}
expect_same() { # what, one text, the other
    if [ -n "$2" ] && [ "$2" = "$3" ]; then ok "$1"; else not_ok "$1" "$2"$'\n'"$3"; fi
}
# expect_said WHAT STATUS PATTERN...: the last run had this status, and each pattern matches a line of its output.
expect_said() {
    local pattern good=$((status == $2))
    for pattern in "${@:3}"; do says "$out${err:+$'\n'$err}" "$pattern" || good=0; done
    expect "$1" [ $good -eq 1 ]
}
# expect_json WHAT STATUS FILTER [JQ OPTION...]: the last run had this status and printed one JSON value, for which the
# filter gives one `true`. jq reads a misspelt key as null, so each .key in the filter must occur in that value.
expect_json() {
    # shellcheck disable=SC2016 # the variables are jq's
    local problem program='
        def check($name): .checks[] | select(.name == $name);
        def note($id): .notes[] | select(.id == $id);
        def named_keys: [$filter | gsub("\"(\\\\.|[^\"\\\\])*\""; "") | scan("\\.([A-Za-z_]\\w*)")[0]];
        if length != 1 then "the output has \(length) JSON values" else .[0] |
            (named_keys - [.. | objects | keys[]]) as $missing |
            if $missing != [] then "the result has no key \($missing[0])"
            else ['$3'] | select(. != [true]) | "the filter gives \(.)" end
        end'
    problem=$(jq -rs --arg filter "$3" "${@:4}" "$program" out.txt 2>&1) || problem="jq failed: $problem"
    [ "$status" -eq "$2" ] || problem="the status is $status, not $2${problem:+; $problem}"
    expect_none "$1" "${problem:+$problem$'\n'$3$'\n'$(jq -c . out.txt 2>&1 || cat out.txt; tail -n 20 err.txt)}"
}
# expect_run WHAT STATUS PATTERN: like expect_said, but the pattern may span lines. Names the $world, if it is set.
expect_run() { expect_says "${world:+$world: }$1" "$status ${out//$'\n'/ } ${err//$'\n'/ }" "^$2 .*$3"; }
# expect_refused WHAT PATTERN ARGUMENTS...: status 254 and the pattern on standard error.
expect_refused() {
    run "${@:3}"
    if [ "$status" -eq 254 ] && says "$err" "$2"; then ok "$1"; else not_ok "$1" "$(evidence)"; fi
}
# expect_same_again WHAT: after `run run ... --json`, harrow check gives the same results. It prints only nine digits.
expect_same_again() {
    cp out.txt first.json
    run check last --json
    expect_same "$1" '[]' "$(jq -cs 'map(.checks) as [$a, $b] | [($a, $b) | paths(type != "object" and type != "array")] |
        unique | map(. as $p | [$p, ($a, $b | getpath($p))] |
            select(.[1] != .[2] and (try (.[1] - .[2] | fabs > 1e-4) catch true)))' first.json out.txt)"
}
# expect_valid WHAT: of the last run, in real time. If harrow or the nodes were late, the checks that depend on time are
# unknown, and the case counts as skipped. All other checks must be valid even then.
expect_valid() {
    local undecided late='harrow itself was late|nodes waited for a CPU'
    undecided=$(grep -E '^  [a-z_-]+ +unknown ' out.txt || true)
    if [ "$status" -eq 2 ] && [ -n "$undecided" ] && ! grep -Eqv "$late" <<<"$undecided"; then
        skip "$1: the machine stood still"
    else
        expect_status "$1" 0
    fi
}

# says TEXT PATTERN. In a pattern, "why +" also matches the title of a violation, so that the check's name can follow.
says() { grep -Eq -- "${2//why +/why +([A-Z][^:]*: )?}" <<<"$1"; }
between() { awk -v x="$1" -v low="$2" -v high="$3" 'BEGIN {exit !(x != "" && x >= low && x <= high)}'; } # X LOW HIGH
# The seeds of the last `hunt --json` that are unknown, or in which a generated fault had no effect.
missed_seeds() { jq '[.seeds_unknown, (.notes[] | select(.id == "scenario/idle-fault").runs)] | add' out.txt; }
is_json() { jq -es 'length == 1' >/dev/null; }                                                         # of its input

# lacks PATTERN: succeeds if `harrow doctor` misses a feature whose name matches, and prints the reason. tests/run.sh
# asks the doctor once for all tests.
lacks() {
    local report=${HARROW_DOCTOR:-$temporary/doctor.txt}
    [ -s "$report" ] || "${as[@]}" "$harrow" doctor >"$report" 2>&1 || true
    awk -v wanted="^($1)$" '
        found { sub(/^ *-> /, ""); print found ": " $0; exit }
        $1 ~ wanted && $2 == "missing" { found = $1 }
        END { exit !found }' "$report"
}
# can WHAT PATTERN: succeeds if this machine has these features. Otherwise, it reports WHAT as skipped.
can() {
    local reason
    reason=$(lacks "$2") || return 0
    skip "$1: $reason"
    return 1
}

# Switches to a copy of the unpacked servers if the user of `run` cannot reach them in the tree.
share_unpacked() {
    [ -d "$unpacked" ] && ! "${as[@]}" test -x "$unpacked" || return 0
    cp -a "$unpacked" "$temporary/unpacked"
    PATH=${PATH//"$unpacked"/"$temporary/unpacked"} unpacked=$temporary/unpacked
}

# From now on, `run` and "${as[@]}" run commands as an ordinary user with the usual limit on open files. For root, that
# is the user nobody, who gets this folder and a copy of the program in it. Otherwise, WHAT is skipped.
as_ordinary_user() { # WHAT
    ulimit -Sn 1024
    [ "$(id -u)" -eq 0 ] || return 0
    as=(setpriv --reuid=65534 --regid=65534 --clear-groups)
    mkdir -p "$temporary/bin"
    cp "$harrow" "$temporary/bin/harrow"
    harrow=$temporary/bin/harrow
    unset HARROW_DOCTOR
    if ! chown -R 65534:65534 "$temporary" || ! "${as[@]}" test -x "$harrow"; then
        skip "$1: the user nobody cannot use $temporary"
        return 1
    fi
    share_unpacked
}

# Whether the user of `run` can open /dev/fuse. A container may deny that although the file is writable.
can_open_fuse() { "${as[@]}" sh -c 'test -w /dev/fuse && true </dev/fuse' 2>/dev/null; }
