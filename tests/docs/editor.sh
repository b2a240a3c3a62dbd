#!/usr/bin/env bash
# The Lua language server, set up as in docs/guides/editor.md, accepts the shipped scenarios, the shipped target files
# and the examples of the API, and finds planted errors. Debian 12 lacks lua-language-server; conda-forge has it.
# Tier: nightly
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

command -v lua-language-server >/dev/null || { skip "editor: lua-language-server is not installed"; finish; }

mkdir -p library work/{examples,planted}/{scenarios,target-files} work/{scenarios,target-files}
"$harrow" --definitions >library/harrow.lua
sed -n "/^{/,/^}/{s|/usr/local/share/harrow/lua|$PWD/library|; p}" "$tree/docs/guides/editor.md" >work/.luarc.json

cd work
cp "$tree"/scenarios/*.lua scenarios
cp -r "$tree"/targets/{shipped/*,runtime/schema/template.lua} target-files
(cd "$tree" && base/descriptions.sh | lua5.4 tests/docs/api/main.lua write_examples "$temporary/work/examples")
plant() { echo "return { workload = register {}, $2 }" >"planted/scenarios/$1.lua"; }
plant fault 'nemesis = partition.isolat("leader")'
plant option 'nemesis = partition.isolate("leader", { clients = 3 })'
plant range 'nemesis = network.delay { by = "long" }'
plant method 'nemesis = function(cluster) cluster:kil(1) end'
plant field 'time = "long"'
echo 'return { doc = "", ready = function(_, node) return node.adress end }' >planted/target-files/node.lua
sed -i 's/^return {/---@type harrow.Scenario\n&/' {.,examples,planted}/scenarios/*.lua
sed -i 's/^return {/---@type harrow.Target\n&/' {.,examples,planted}/target-files/*.lua
cd ..

capture lua-language-server --check work --checklevel Warning --check_format json --check_out_path "$PWD/found.json" \
    --logpath "$PWD/log" --metapath "$PWD/meta"
[ -s found.json ] || { not_ok "editor: the language server runs" "$(evidence)"; finish; }
findings=$(jq -r 'to_entries[] | (.key | sub(".*/work/"; "")) as $file | .value[] |
    "\($file):\(.range.start.line): \(.code): \(.message | split("\n")[0])"' found.json | sort)

expect_none "editor: the shipped files and the examples have no warnings" "$(grep -v ^planted/ <<<"$findings" || true)"
expect_found "editor: finds a misspelt fault" '/fault.lua:1: undefined-field' "$findings"
expect_found "editor: finds an option of the wrong type" '/option.lua:1: .*type-mismatch' "$findings"
expect_found "editor: finds a range of the wrong type" '/range.lua:1: .*type-mismatch' "$findings"
expect_found "editor: finds a misspelt method of the cluster" '/method.lua:1: undefined-field' "$findings"
expect_found "editor: finds a field of the wrong type" '/field.lua:1: .*type-mismatch' "$findings"
expect_found "editor: finds a misspelt field of a node" '/node.lua:1: undefined-field' "$findings"
finish
