#!/usr/bin/env bash
# Targets find the installed version of their system. The doctor and the result name it, a replay names what has changed
# on the machine, and a host names the libraries that it lacks.
# Tier: ci real-time
# shellcheck source=tests/program.bash disable=SC2016 # the programs' shells expand the variables
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
export XDG_CACHE_HOME=$temporary/cache
can "installed versions" 'local|programs' || finish

program() { # path, its answer to --version, what it does otherwise
    mkdir -p "$(dirname "$1")"
    printf '#!/bin/sh\n[ "$1" != --version ] || exec echo "%s"\n%s\n' "$2" "${3:-echo \"I am \$0\"; exit 7}" >"$1"
    chmod +x "$1"
}

program valkey/valkey-server 'Valkey server v=8.1.1 sha=00000000:0'
program valkey/valkey-sentinel 'Valkey server v=8.1.1 sha=00000000:0'
program redis/redis-server 'Redis server v=7.0.15'
program pg/18/postgres 'postgres (PostgreSQL) 18beta1'
program pg/18/initdb ''
ln -s ../pg/18/postgres valkey/postgres
path=$PWD/valkey:$PWD/redis:$PATH
PATH=$path run doctor
expect_says "doctor finds a Valkey that comes before Redis" "$out" '^redis-sentinel +ok .*/valkey-sentinel 8.1.1$'
doctor=$out
PATH=$path run run calm --target redis-sentinel --no-report
expect "and a run starts it" grep -rq 'I am .*/valkey-server' store
if can "PostgreSQL's folder" postgres; then
    expect_says "doctor follows a link in PATH to PostgreSQL" "$doctor" '^postgres +ok .*/pg/18/postgres 18beta1$'
    PATH=$path expect_refused "and so does a run" 'I am .*/pg/18/initdb' run isolation --target postgres
    expect_refused "bin can be a relative folder" 'I am /.*/pg/18/initdb' run isolation --target postgres:bin=pg/18
fi
program 'etcd[3]/etcd' 'etcd Version: 3.5.0'
run run calm --target 'etcd:bin=etcd[3]/etcd' --no-report
expect "bin can be a relative path" grep -rqF "I am $PWD/etcd[3]/etcd" store
PATH=$path expect_refused "bin wins over PATH, and a failure names it" '/absent/initdb.*the setting bin' \
    run isolation --target postgres:bin=/absent
rm pg/18/initdb
PATH=$path run doctor
expect_says "doctor misses what a run would miss" "$out" 'needs the command .*/pg/18/initdb'

# The store lives in the Lua state of its only client. A library decides how long that takes to connect.
mkdir own lib
library() { # version
    cc -shared -fPIC -xc -o "lib/libpace.so.1.$1" -Wl,-soname,libpace.so.1 - <<<"int pace(void) { return ${1}00000; }"
    ln -sf "libpace.so.1.$1" lib/libpace.so.1
}
library 1
cc -o server -xc - -xnone lib/libpace.so.1 "-Wl,-rpath,$PWD/lib" <<'END'
#include <unistd.h>
int pace(void);
int main(int argc, char **argv) { do usleep(pace()); while (argc == 1); }
END
mkdir broken
cc -o broken/redis-server -xc - -xnone lib/libpace.so.1 <<<'int pace(void); int main(void) { return pace(); }'
PATH=$PWD/broken:$PATH run doctor
expect_says "doctor shows why a program cannot start" "$out" 'reinstall redis-server .*libpace.so.1'
program db-9/db 'db 9.0-\${commit}' "exec $PWD/server \$1"
program db-10/db 'db v10.2, built in 2020' "exec $PWD/server \$1"
cat >own/db.lua <<END
local value
local function server(s) return s.bin ~= "newest" and s.bin or os.find("no-such-db", "$PWD/db-*/db") end
return { doc = "a test", settings = { bin = "newest", asks = true, test = "true" },
  install = function(s)
    return { command = server(s), version_command = s.asks and { server(s), "--version" } or nil,
      test_command = { "sh", "-c", s.test } }
  end,
  node = function(cluster) return { argv = { (server(cluster.settings)) } } end,
  ready = function() return true end,
  open = function(cluster)
    for _ = 1, 2 do process.run { server(cluster.settings), "once" } end -- the hash has the time of each start
    return {}
  end,
  operations = { read = function() return ok(value) end, write = function(_, _, v) value = v return ok(v) end },
}
END
cat >s.lua <<'END'
local to = param("to", "")
return { nodes = 1, time = 1, min_ops = 1, checks = { linearizable() },
  nemesis = to ~= "" and operator.upgrade { to = to, after = 0.1, down = 0.1, pause = 0.1 } or nil,
  workload = register { keys = 1, clients = 1, rate = 30, mix = { read = 1, write = 1 } } }
END
try() { run run s.lua --seed 1 --no-report --target "own/db.lua$1" "${@:2}"; } # settings, options...

run run s.lua --seed 1 --target own/db.lua --out first --json
folder=$(echo first/s-*) hash=$(jq -r .trace_hash out.txt)
expect_says "the result names the newest version" "$err" "^program  $PWD/db-10/db 10.2$"
expect_same "so does the JSON" "$(jq -r '.programs[] | .path + " " + .version' out.txt)" "$PWD/db-10/db 10.2"
expect "and the page" grep -q 'db-10/db 10.2' "$folder/report.html"
run hunt s.lua --seeds 1..1 --target own/db.lua --no-coverage
expect_says "and a hunt" "$out" '^program .*db 10.2$'
try :asks=false --json
expect_says "without a version, it has the hash" "$err" '^program .*db of unknown version, with hash [0-9a-f]{16}$'
expect_same "asking for the version does not change the trace" "$(jq -r .trace_hash out.txt)" "$hash"
try ":bin=$PWD/db-9/db" --set to=bin=newest --json
expect_same "an upgrade has both versions" "$(jq -c '[.programs[].version]' out.txt)" '["9.0","10.2"]'
try :bin=db-9/db
expect_says "a relative path in argv gets the reason and the fix" "$out$err" 'give an absolute path'
try ':test=echo no driver >&2; false'
expect_said "a failed test command refuses the run" 254 'no driver'

jq '.cpu = "Z80" | .kernel = "Linux 2.6" | .harrow_libraries.libc.hash = "0"' "$folder/platform.json" >elsewhere.json
library 2
run replay "$folder"
expect_said "a replay that differs names the library" 255 '^changed .*libpace.so.1.1, and is .*libpace.so.1.2$'
expect_same "and nothing else" "$(grep -c '^changed' out.txt)" 1
cp elsewhere.json "$folder/platform.json"
run replay "$folder"
expect_said "it names the CPU, the kernel and harrow's libraries" 255 '^changed  the CPU was Z80' \
    "^changed  the kernel was Linux 2.6, and is Linux" "^changed  harrow's library .*/libc[.-]"
ln -sf libpace.so.1.1 lib/libpace.so.1
program db-11/db 'db 11' '[ "$1" ] || exec sleep 1000'
run replay "$folder"
expect_said "and a newer version that is installed beside the old one" 0 '^changed .*db 10.2, and is .*db 11$'
rm -r db-11 "$folder"/{platform,versions}.json
run replay "$folder"
expect_said "a run without these records replays" 0 'the same as in the stored run'

try '' --world local --out real
expect "a run in real time records its libraries" grep -q libpace real/s-*/platform.json

# The host is a shell of this machine, with another version in its PATH.
echo "far $PWD/far env PATH=$PWD/db-9:/usr/bin:/bin" >hosts
PATH=$PWD/db-10:$PATH try :bin=db --hosts hosts --links controller
expect_same "across hosts, the result has the host's version" "$(grep ^program out.txt)" \
    "program  $PWD/db-9/db 9.0 on far"
mv server own
rm lib/*
try ":asks=false:bin=$PWD/own/server" --hosts hosts --links controller
expect_said "a host names the libraries that a server lacks" 254 'host far .*server needs .*libpace.so.1; install them'
finish
