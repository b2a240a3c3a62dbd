#!/usr/bin/env bash
# A shard knows the files of the system under test. After one has changed, the shard is neither resumed nor merged.
#
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"
can "shards of real programs" programs || finish

mkdir -p job/bin
cd job
PATH=$PWD/bin:$PATH
printf '#!/bin/sh\nexec sleep 1000\n' >bin/server
chmod +x bin/server
echo 'size 1' | tee "my server.conf" variable.conf >client.sh
cat >store.lua <<'LUA'
local function beside(cluster, name) return table.concat({ cluster.here, name }, "/") end
return {
  doc = "reads nothing",
  node = function(cluster)
    return { argv = { "server", "--config=" .. beside(cluster, "my server.conf") }, files = { own = "text" },
      env = { MORE = beside(cluster, "variable.conf") } }
  end,
  ready = function() return true end, leader = function() return 1 end,
  open = function(cluster) return cluster.here .. "/client.sh" end,
  operations = { read = function() return ok(nil) end },
}
LUA
echo 'return { nodes = 1, time = 1, min_ops = 1, workload = register { rate = 10, mix = { read = 1 } } }' >reads.lua
suite=(test reads.lua --target ./store.lua --seeds 1..2 --out shards --shard)

run "${suite[@]}" 1/2
run "${suite[@]}" 1/2
expect_said "a shard resumes while nothing has changed" 0 '^resumed +1 run'
expect_none "and keeps no files of nodes" "$(find shards -name own)"
for file in bin/server "my server.conf" variable.conf client.sh; do
    cp -p "$file" saved
    echo '# changed' >>"$file"
    expect_refused "a shard does not resume after a change of $file" "another version of (\./)?${file#bin/};" \
        "${suite[@]}" 1/2
    expect_refused "nor is it merged" 'another version of' merge shards
    mv saved "$file"
done
run "${suite[@]}" 2/2
run hunt reads.lua --target ./store.lua --seeds 1 --out hunted --shard 1/1
cd ..
mv job desk
cd desk
run merge shards
expect_status "a merge needs neither the program nor the same checkout" 0
run merge hunted
expect_status "nor does that of a hunt" 0
PATH=$PWD/bin:$PATH
run merge hunted
expect_status "whose first seed repeats in the other checkout" 0
echo '# changed' >>bin/server
rm -r shards/shard-2-of-2
run "${suite[@]}" 2/2
rm bin/server
expect_refused "but shards of different programs are not merged" 'another version of server' merge shards

mkdir inner
printf '#!/bin/sh\nexec sleep 1000\n' | tee inner/script.sh >../program
chmod +x ../program
sed -i "1a cat '$PWD/starts'; echo start >>'$PWD/starts'" ../program
: >starts
printf '#!/bin/sh\nsh "%s/inner/script.sh" &\n"%s/program"\n' "$PWD" "${PWD%/*}" >bin/server
chmod +x bin/server
suite=(test reads.lua --target ./store.lua --seeds 1 --out wrapped --shard 1/1)
run "${suite[@]}"
echo 'data' >>starts
run "${suite[@]}"
expect_said "a shard of a wrapper script resumes, whatever is in the files that it writes" 0 '^resumed +1 run'
for file in ../program inner/script.sh; do
    cp -p "$file" saved
    echo 'exit 3' >"$file"
    expect_refused "but not after a change of $file, which it starts" "another version of .*/${file##*/};" "${suite[@]}"
    expect_refused "nor is it merged" 'another version of' merge wrapped
    mv saved "$file"
done

mkdir v1 v2
cat >v1/node <<'SH'
#!/bin/sh
. "${0%/*}/module.sh"
SH
cat >v1/module.sh <<'SH'
exec jq -c --unbuffered '{src: .dest, dest: .src,
    body: (.body | {type: (.type + "_ok"), in_reply_to: .msg_id, echo: .echo})}'
SH
chmod +x v1/node
cp v1/* v2
ln -s v1 current
suite=(test echo --target ./current/node --set nodes=1 --time 2 --seeds 1 --out nodes --shard 1/1)
run "${suite[@]}"
run "${suite[@]}"
expect_says "a shard of a node program resumes" "$err" '^resumed +1 run'
ln -sfn v2 current
expect_refused "but not with a link to another build" 'without \./v2/node' "${suite[@]}"
ln -sfn v1 current
echo '# changed' >>v1/module.sh
expect_refused "nor with another module" 'another version of \./v1/module.sh' "${suite[@]}"
cp v2/module.sh v1
printf '#!/bin/sh\nexit 3\n' >v1/node
expect_refused "nor with another program" 'another version of .*/node' "${suite[@]}"
expect_refused "which a merge refuses, too" 'another version of .*/node' merge nodes

mkdir -p linked/one linked/two
cat >linked/node <<'SH'
#!/bin/sh
for file in "${0%/*}"/*.conf "${0%/*}/folder/more"; do . "$file"; done
SH
cat v2/module.sh >>linked/node
chmod +x linked/node
echo 'size=1' | tee linked/{first,one/more,two/more} linked/$'odd\xff.conf' >outside
echo 'size=2' >linked/second
ln -s first linked/inside.conf
ln -s ../outside linked/outside.conf
ln -s one linked/folder
hunt=(hunt echo --target ./linked/node --set nodes=1 --time 2 --seeds 1 --out links --shard 1/1)
run "${hunt[@]}"
run merge links
expect_status "shards of a program that reads through links merge" 0
cp -a linked saved-links
refused_after() { # what, pattern, command
    "${@:3}"
    expect_refused "a shard does not resume after $1" "another version of \./linked/$2;" "${hunt[@]}"
    echo 'size=1' >outside
    rm -r linked
    cp -a saved-links linked
}
refused_after "a link has changed" inside.conf ln -sfn second linked/inside.conf
refused_after "a link to a folder has changed" folder ln -sfn two linked/folder
refused_after "a change behind a link" outside.conf cp linked/second outside
refused_after "a change of a file whose name is not UTF-8" 'odd.xff.conf' cp linked/second linked/$'odd\xff.conf'
echo 'sleep 0.1' >linked/new.conf
run merge links
expect_said "a merge that cannot repeat the first seed is unknown" 2 '^why +the first seed runs differently'

if command -v python3 >/dev/null; then
    cat >node.py <<'PY'
#!/usr/bin/env python3
import helper, json, sys
for line in sys.stdin:
    m = json.loads(line)
    body = dict(m["body"], type=m["body"]["type"] + "_ok", in_reply_to=m["body"]["msg_id"])
    print(json.dumps({"src": m["dest"], "dest": m["src"], "body": body}), flush=True)
PY
    chmod +x node.py
    echo 'size = 1' >helper.py
    python3 -m py_compile helper.py
    suite=(test echo --target ./node.py --set nodes=1 --time 2 --seeds 1 --out cached --shard 1/1)
    run "${suite[@]}"
    mv __pycache__ saved
    run "${suite[@]}"
    expect_says "a shard resumes without the cache of a module" "$err" '^resumed +1 run'
    mv saved __pycache__
    echo 'size = 20' >helper.py
    expect_refused "but not with another source" 'another version of \./helper.py' "${suite[@]}"
else
    skip "shards of a cached module (no python3)"
fi
finish
