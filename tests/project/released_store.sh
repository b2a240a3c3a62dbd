#!/usr/bin/env bash
# The runs of third-party targets that 0.7.0 stored (tests/samples/README.md) keep their values, and replay.
# tests/harness/cli/check_old_runs.sh checks their verdicts.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
tar -xzf "$tree/tests/samples/store-d9414cfa.tar.gz"

without_marks() { sed 's/,"exact_json":true//' "$1"; } # only the values must stay
for name in objects-valid aborts-invalid raises-invalid hangs-invalid; do
    run convert store/$name-* --output $name.jsonl
    expect_same "$name: it exports its whole history" "$(without_marks store/$name-*/history.jsonl)" \
        "$(without_marks $name.jsonl)"
done

cat >records.lua <<'END'
return function(history)
  local listed
  for op in history:ops { f = "orders", status = "ok" } do listed = op.result end
  local last = listed.orders[5]
  return listed.count == 5 and last.id == "1005" and last.asked.gift == false and last.asked.tags[1] == "7"
    and json.encode { last.asked.price, last.serial } == "[12.5,18446744073709551615]"
end
END
run check store/objects-valid-*/history.jsonl --model records.lua
expect_status "a check gets the records of an old export as they were" 0

for directory in store/*/; do
    run report "$(basename "$directory")"
    expect "${directory%-*-*-*} gets a report" [ -s "$directory/report.html" ]
done
expect "the report names the client program's exception" grep -q 'KeyError' store/raises-invalid-*/report.html

can "replays of the runs of 0.7.0" programs || finish
expect_replay() { # run, its status, its failed checks
    run replay store/"$1"-* --json
    expect_same "$1: it replays" "$2 [$3]" "$status $(jq -c '[.checks[] | select(.verdict != "valid").name]' out.txt)"
}
expect_replay objects-valid 0 ''
for bug in aborts raises hangs; do expect_replay $bug-invalid 1 '"client_programs"'; done

# That release stored the value of a Secret in its copy of the target.
# shellcheck source=tests/targets/kubernetes/manifests.bash
. "$tree/tests/targets/kubernetes/manifests.bash"
sed -i 's/made-up-password/another/' secret.yaml
expect_replay secret-valid 0 ''
expect_same "and its container gets the stored Secret, as a variable and as a file" 'lengths 16 16' \
    "$(sort -u store/secret-valid-*/web/log-replay)"
finish
