#!/usr/bin/env bash
# harrow and porcupine give the same verdicts on random histories of registers. This also tests the example
# docs/examples/porcupine, whose module the go command downloads.
# Tier: nightly
tree=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=tests/program.bash
. "$tree/tests/program.bash"
# shellcheck source=tests/seeds.bash
. "$tree/tests/seeds.bash"

example=$tree/docs/examples/porcupine
program=$PWD/porcupine
command -v go >/dev/null || { skip "porcupine: go is not installed"; finish; }
(cd "$example" && go mod download) 2>err.txt || { skip "porcupine: the example needs its Go module"; finish; }
capture env -C "$example" CGO_ENABLED=0 go build -buildvcs=false -o "$program" .
expect_status "the example builds" 0

counts=(0 0 0) differences=''
for seed in $(seq "$(first_seed)" "$(last_seed 400)"); do
    shape="$seed 200 $((2 + seed % 5)) $((1 + seed % 3)) $((seed % 7)) 0.0$((seed % 4))"
    read -ra words <<<"$shape"
    python3 "$tree/tests/checkers/draw_registers.py" "${words[@]}" >h.jsonl
    run check h.jsonl --model cas-register --quiet --no-explain
    own=$status
    run check h.jsonl --program "$program" --quiet
    counts[own]=$((counts[own] + 1))
    [ "$own" -eq "$status" ] || differences+="draw_registers.py $shape: harrow $own, porcupine $status"$'\n'
done
expect_none "the verdicts agree on ${counts[0]} valid and ${counts[1]} invalid histories" "$differences"
expect "both verdicts occur, and no other" test "${counts[0]}" -gt 0 -a "${counts[1]}" -gt 0 -a "${counts[2]}" -eq 0

echo "return { time = 3, min_ops = 1, workload = register { rate = 50 },
  checks = { check('porcupine', { argv = { './porcupine' } }) } }" >s.lua
run run s.lua --seed 1 --no-report --verbose
expect_said "the example checks a run" 0 'porcupine +valid'
finish
