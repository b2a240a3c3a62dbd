#!/usr/bin/env bash
# A node gets its own copy of each file below the machine's /run that its target file names. A folder of this test
# stands in for /run, in a mount namespace.
# Tier: ci real-time
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"
can "files below /run" 'local|programs' || finish

mkdir -p run/{app/deep,bin,store.d/..1}
for name in top app/{deep/argv,env,setting,command,unnamed,'with space',server.pid} store.d/..1/token; do
    echo "${name##*/}" >"run/$name"
done
mkdir run/other
echo linked >run/other/linked
ln -s /run/other/linked link
chmod 640 run/top
ln -s /run/store.d run/secrets
ln -s ..1 run/store.d/..data
ln -s ..data/token run/store.d/token
ln -s loop run/app/loop
mkfifo run/app/pipe
perl -MSocket -e 'socket(S, AF_UNIX, SOCK_STREAM, 0) && bind(S, sockaddr_un("run/app/socket")) or die $!'
cat >run/bin/server <<'END'
#!/bin/sh
hostname >>"$1"
echo read: $(cat "${2#*=}" "$3" "$4" "$FILE" /run/app/setting)
echo followed: $(cat "$LINK")
echo listed: $(ls /run/app)
echo mode: $(stat -c '%a %y %z %i' "$1" "$FILE")
echo changed: $(cat "$1")
: >/run/ready
exec sleep 1000
END
chmod +x run/bin/server

cat >store.lua <<'END'
return {
  doc = "reads files below /run",
  settings = { key = "" },
  node = function(cluster)
    return { env = { FILE = "/run/app/env", LINK = cluster.here .. "/link" },
      argv = { "/run/bin/server", "/run/top", "--key=/run/app/deep/argv",
      "/run/app/with space", "/run/secrets/token",
      "/run/app,/run/app/server.pid,/run/app/socket,/run/app/pipe,/run/app/loop,/run/app/absent" } }
  end,
  ready = function(_, node) return process.run({ "test", "-e", "/run/ready" }, { node = node }) == 0 end,
  open = function()
    print("got " .. select(2, process.run { "sh", "-c", "cat /run/app/command; true" }))
    return {}
  end,
  operations = { read = function() return ok(nil) end },
}
END

namespace=(unshare -m)
[ "$(id -u)" -eq 0 ] || namespace=(unshare -Urm)
with_run() { capture "${namespace[@]}" sh -c 'mount -n --bind run /run && exec "$@"' sh "$@"; }
try() { # fault of n2
    echo "return { nodes = 2, time = 1, min_ops = 1, workload = register { clients = 1, rate = 9, mix = { read = 1 } },
        nemesis = function(cluster) cluster:during($1(2), 0.1) end }" >s.lua
    rm -rf store
    with_run "$harrow" run s.lua --target ./store.lua:key=/run/app/setting --world "$world" --seed 1 --no-report --json
}
logged() { sed -n "s/.*$1: //p" store/s-*/n2/log | paste -sd '|'; }

for world in sim local; do
    try process.kill
    expect_valid "$world: a program below /run starts"
    expect_says "$world: it reads what argv, env and settings name, also through links" "$(logged read)" \
        '^argv with space token env setting\|'
    expect_says "$world: a link from elsewhere is followed" "$(logged followed)" '^linked\|'
    expect_says "$world: a command gets its file, too" "$err" ' got command'
    expect_says "$world: it gets no other file, no pid file and no socket" "$(logged listed)" \
        '^deep env setting with space\|'
    expect_says "$world: a copy keeps its mode" "$(logged mode)" '^640 '
    expect_same "$world: it is the node's own, and survives a kill" "$(logged changed)" 'top n2|top n2 n2'
    if [ $world = sim ]; then
        first="$(field trace_hash <out.txt) $(logged mode)"
        try process.kill
        expect_same "sim: the run repeats" "$first" "$(field trace_hash <out.txt) $(logged mode)"
        echo >>run/app/env
        with_run "$harrow" replay last
        expect_says "sim: a replay names a copied file that has changed" "$err" 'the file /run/app/env has changed'
    fi
    can "$world: a power loss" fuse || continue
    try disk.power_loss
    expect_same "$world: a power loss brings a fresh copy" "$(logged changed)" 'top n2|top n2'
done
expect_same "the machine's file stays as it was" "$(cat run/top)" top

mkdir -m 0 run/closed
chmod 0 run/app/env
with_run setpriv --bounding-set -dac_override,-dac_read_search --inh-caps -all \
    "$harrow" run s.lua --target ./store.lua:key=/run/closed/key --seed 1 --no-report
chmod 700 run/closed
expect_same "each unreadable file gets one warning" \
    "$(sed -n 's/^warning: the target names \(.*\), but.*/\1/p' err.txt | paste -sd ' ')" '/run/closed/key /run/app/env'
finish
