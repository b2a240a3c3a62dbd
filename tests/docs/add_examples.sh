#!/usr/bin/env bash
# The edits of add-a-fault.md and add-a-check.md still fit the sources. With `build`, they give a working program.
# Tier: check
# Tier: weekly includes-lower no-coverage build
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

copy=$temporary/tree
mkdir "$copy"
cp -a Makefile ./*.mk base checkers harness history nemesis reports scenarios targets "$copy"
expect_none "the edits of the pages fit the sources" \
    "$(python3 tests/docs/add_examples.py "$copy" "$temporary" docs/internals/add-a-{fault,check}.md 2>&1)"
[ "${1-}" = build ] || finish

read -ra make <<<"${HARROW_MAKE:-make}"
if ! "${make[@]}" -C "$copy" --no-print-directory OPT=-O0 program >"$temporary/log" 2>&1; then
    not_ok "they are enough to build harrow" "$(tail -n 20 "$temporary/log")"
    finish
fi

cd "$temporary"
try() { tree/build/harrow run "$@" --seed 1 --no-report 2>&1 || true; }
expect_found "the fault takes effect" 'faults +valid .*took effect' "$(try late.lua --target raft --verbose)"
expect_found "other backends refuse it" 'needs late timers' "$(try late.lua --target raft:process=true)"
expect_found "the history check passes" 'non-negative +valid' "$(try counter.lua --target raft --verbose)"
printf '{"process":0,"type":"%s","f":"read","value":%s}\n' invoke null ok -1 >negative.jsonl
expect_found "and fails" 'a read returned -1' "$(tree/build/harrow check negative.jsonl --model non-negative || true)"
expect_found "the service-level check passes" 'first_answer +valid' "$(try first.lua --target raft --verbose)"
expect_found "and fails" 'first_answer +invalid' "$(try first.lua --target raft --set within=0.0001)"
finish
