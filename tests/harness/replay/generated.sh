#!/usr/bin/env bash
# A stored run replays the scenario that it had, even if harrow now generates another one from its seed.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

# A copy of harrow stands for a later release. In its embedded Lua, the faults of a draw begin earlier.
python3 - "$harrow" <<'END'
import pathlib, sys
program = pathlib.Path(sys.argv[1]).read_bytes()
for timeout in b"timeout + ", b"cluster.timeout + ":
    program = program.replace(b"3 * " + timeout, b"1 * " + timeout)
pathlib.Path("later").write_bytes(program)
END
chmod +x later

echo 'return { workload = register { rate = param("load", 20), keys = random(9) }, nemesis = anything {} }' >own.lua
while read -ra options; do
    options+=(--seed 1 --set 'faults=kill,cut' --set nodes=3)
    expect "${options[0]}: the later release draws differently" \
        test "$("$harrow" draw "${options[@]}")" != "$(./later draw "${options[@]}")"
    run run "${options[@]}" --no-report --json
    hash=$(jq -er .trace_hash <<<"$out")
    harrow=$PWD/later run replay last --json
    expect_same "${options[0]}: but it replays the stored run" "0 $hash" "$status $(jq -r .trace_hash <<<"$out")"
done <<'ROWS'
anything --set workload=register --set size=small
own.lua --set load=30
ROWS
finish
