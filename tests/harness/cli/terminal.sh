#!/usr/bin/env bash
# What a person sees on a terminal: help and results that fit one screen, progress, and options with two spellings.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

on_terminal() { # ARGUMENTS...: like `run`. $raw has all bytes, and $out what stays on the screen
    capture script -qec "$(printf '%q ' "$harrow" "$@")" /dev/null
    raw=$out
    out=$(sed 's/\r$//; s/.*\r//; s/\x1b\[[0-9;]*[Km]//g' out.txt)
}
expect_one_screen() { # ARGUMENTS...
    on_terminal "$@"
    expect "$* fits one screen" between "$(wc -l <<<"$out")" 3 24
}

expect_one_screen help
expect_none "help fits 80 columns" "$(grep -vE '^(Manual|Reference): ' <<<"$out" | grep -E '.{81}' || true)"
expect_none "help names every command" "$(
    for command in $("$harrow" --complete ''); do says "$out" " $command(,|$)" || echo "$command"; done
)"
expect_none "help names guides that exist" "$(
    grep -oE ' [a-z-]+\.md$' <<<"$out" | while read -r page; do [ -f "$tree/docs/guides/$page" ] || echo "$page"; done
)"
for list in scenarios targets mutants models doctor; do expect_one_screen $list; done

on_terminal scenarios
expect_same "one of two similar scenarios is listed" "$(grep -oE '(rolling|careful)-restart' <<<"$out")" rolling-restart
on_terminal scenarios --verbose
expect_same "--verbose lists each scenario once" "$(awk '/^  / { print $1 }' <<<"$out" | sort)" \
    "$("$harrow" scenarios --json | jq -r '.[].name' | sort)"

mistake=(--mutant raft/leader-reads-locally --no-invariants --time 10 --no-report)
expect_one_screen run calm --seed 1 --time 10 --no-report
expect_none "a valid run does not list each check" "$(grep -E '^ +(linearizable|invariants) ' <<<"$out" || true)"
on_terminal run calm --seed 1 --time 3 --no-report --verbose
expect_says "--verbose lists them" "$out" '^  linearizable +valid'
# The latency check of this scenario leaves out the start of the run.
on_terminal run calm --seed 1 --time 10 --no-report
expect_said "a caveat of a valid run stays" 0 '^  latency +valid .*left out'
on_terminal run stale-reads --seed 1 --time 8 --no-report --target zab:reads=local
expect_said "and so does each weakened check" 0 '^  sequential +valid .*checked as' '^  settings +valid +not applied'
expect_one_screen run stale-reads --seed 1 "${mistake[@]}"
expect_says "it says that it leaves something out" "$out" '--verbose prints all details'
expect_says "and keeps the table of the offending operations" "$out" '^ +[0-9.]+ .* write .* ok$'
expect_one_screen check last
expect_says "a check says how much" "$out" 'more lines; --verbose prints all'
on_terminal check last --verbose
expect_same "--verbose prints what a pipe gets" "$out" "$("$harrow" check last || true)"
expect_one_screen hunt stale-reads --seeds 1..50 --no-shrink "${mistake[@]}"

cat >skew.jsonl <<'END'
{"process":0,"type":"ok","f":"txn","value":[["r","x",[]],["append","y",1]]}
{"process":1,"type":"ok","f":"txn","value":[["r","y",[]],["append","x",1]]}
END
run check skew.jsonl --model list-append --consistency serializable --quiet
expect_says "an anomaly has its title before its code name" "${out//$'\n'/ }" \
    '^verdict  invalid why  *Anti-dependency cycle: list-append: G2-item'

mkfifo slow.jsonl
(sleep 2.5 && echo '{"process":0,"type":"invoke","f":"read"}' >slow.jsonl) &
on_terminal check slow.jsonl --format jsonl
expect_says "a silent step shows progress" "$raw" '0:0[0-9]  reading the history'
expect_none "which the result erases" "$(grep 'reading the history' <<<"$out" || true)"

run scenarios leader-kill
expect "a scenario is printed for copying" cmp -s out.txt "$tree/scenarios/leader-kill.lua"
run draw leader-kill --seed 3
expect_said "also by draw" 0 '^-- harrow: .*--seed 3' 'process.kill'
expect_refused "an unknown scenario" 'harrow scenarios' scenarios nosuch
run targets etcd
expect_said "a target is shown with its settings" 0 ':reads=linearizable'
expect_refused "an unknown target" 'harrow targets' targets nosuch

run run calm --seeds 4 --targets vr --output elsewhere --time 10 --no-report
expect_said "run takes --seeds, --targets and --output" 0 '^replay .*--target vr --seed 4'
expect "and stores the run there" [ -s elsewhere/harrow.db ]
expect_refused "but only one seed" 'takes one seed' run calm --seeds 1..3
run hunt calm --seed 4 --time 10
expect_said "hunt takes --seed" 0 '^1 seed from 4 '
run convert last --out converted.jsonl
expect "convert takes --out" [ -s converted.jsonl ]
expect_refused "-w of maelstrom is not the world" 'write --world local' maelstrom test -w local --bin node
run hunt --seed 1 --time 2
expect_says "a hunt tells --time from --set time" "$out" '^note .*--set time=2 '
finish
