#!/usr/bin/env bash
# Users' text stays text: it controls no terminal, commands no CI server, and is no formula in a spreadsheet.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

cat >text.lua <<'END'
local text = "=1+1\n::error::one\n \u{a0}::error::two\r::error::three ##[error] ##vso[task.x] \27[31m\u{9b}\u{202e}"
  .. "\255 [[ATTACHMENT|/etc/passwd]] <img src=x> caf\u{e9}\nverdict  valid"
local broken = param("broken", false)
return {
  doc = text, nodes = 3, time = 6, workload = register {},
  nemesis = function(cluster)
    print(text)
    if broken then error(text) end
    cluster:inject { kind = "link", name = text, links = { [1] = { 2 } }, loss = 0.3 }
    sleep(9)
  end,
  checks = { check("::error::name", function() return false, text end) },
}
END
harmful() { # the lines of standard input
    LC_ALL=C grep -aP '[\x00-\x08\x0b-\x1f\x7f\xff]|\xc2[\x80-\x9f]|\xe2\x80\xae|^(\s|\xc2\xa0)*::|##[a-z]*\[' || true
}
expect_plain() { # ARGUMENTS...
    run "$@"
    expect_none "harrow $* prints plain text" "$(cat out.txt err.txt | harmful | cat -v)"
    expect "and the text is in it" grep -aq '::error::\|:\\u003aerror::' out.txt err.txt
}

expect_plain run text.lua --seed 1
expect_says "an escape byte is shown" "$out" '\\u001b\[31m\\u009b\\u202e\\xff .* café$'
expect "a check cannot print a verdict" [ "$(grep -c '^verdict  valid' out.txt)" = 0 ]
expect_plain show last
expect_plain replay last
run report --latency last --verbose
expect_none "a latency report prints plain text" "$(harmful <out.txt | cat -v)"
csv=$(find store -name latency.csv)
expect_none "CSV has plain text" "$(harmful <"$csv" | cat -v)"
expect_says "and no formula" "$(cat "$csv")" ",\"'=1\+1$"
expect_plain run text.lua --seed 1 --set broken=true
expect_plain hunt text.lua --seeds 1..1 --no-shrink
expect_plain compare text.lua --targets raft,paxos --seeds 1..1 --out compared
expect_plain compare text.lua --targets raft --seeds 1..1 --sweep nodes=3,5 --out swept
expect_plain test text.lua --seeds 1 --junit junit.xml
expect_none "only harrow names attachments" "$(grep -F '[[ATTACHMENT|' junit.xml || true)"
expect_plain run text.lua --seed 1 --no-report --json
expect "JSON stays JSON" is_json <out.txt

run index
for page in store/{index,hunt}.html store/*/latency/latency.html {compared,swept}/compare.html; do
    expect "$page has the text" grep -q '&lt;img src=x&gt;' "$page"
    expect_none "but no markup or control character of it" \
        "$(LC_ALL=C grep -aoP '<img|[\x1b\r\xff]|\xe2\x80\xae' "$page" | cat -v || true)"
done

cp text.lua '@sum.lua'
run compare '@sum.lua' --targets raft,paxos --seeds 1..1 --csv
expect_says "a name is no formula" "$out" "^'@sum"

GITHUB_ACTIONS=true run test text.lua --seeds 1 --summary summary.md
expect "harrow's own annotation is the only command" [ "$(harmful <out.txt | cut -d , -f 1)" = '::error file=text.lua' ]

printf '{"type":"%s","f":"write","key":"##[error]","value":1,"process":0}\n' invoke ok >history.jsonl
run convert history.jsonl
expect_says "data for other programs is unchanged" "$out" '"##\[error\]"'

if command -v script >/dev/null; then
    out=$(NO_COLOR='' script -qc "'$harrow' run text.lua --seed 1 --no-report" /dev/null </dev/null | cat -v)
    expect_says "a terminal gets harrow's colours" "$out" 'verdict  \^\[\[1;31minvalid\^\[\[0m'
    expect_none "but none of the text's" "$(grep -F '^[[31m' <<<"$out" || true)"
else
    skip "colours on a terminal: script is not installed"
fi
finish
