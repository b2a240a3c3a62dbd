#!/usr/bin/env bash
# A node in an image has the volumes, mounts, users, variables and stop signal of a container
# (docs/reference/applications.md#container-images): in both worlds, and also for an ordinary user.
# Tier: ci real-time
# shellcheck disable=SC2016
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
PATH=$PATH:/usr/sbin # for an installed gosu
for tool in busybox gosu; do
    command -v "$tool" >/dev/null || { skip "containers: $tool is not installed" && finish; }
done
can containers 'local|programs' || finish
export XDG_CACHE_HOME=$PWD/cache HARROW_IMAGES=$PWD/app.tar

mkdir -p files/{data,conf,usr/bin} project/store
echo initial >files/data/initial
echo mine | tee project/file >single
touch project/store/harrow.db
for name in id chown cat sync httpd sleep stat ls ln; do ln -s busybox "files/usr/bin/$name"; done
cat >files/usr/bin/start <<'END'
#!/bin/sh
[ "$(id -u)" != 0 ] || { chown -R app /data && exec $BECOME start; }
echo "runs as $(id -u):$(id -g) on $HOSTNAME in $PWD, owner $(stat -c %u /data), LANG [$LANG]"
echo "finds" $(cat /data/* /named/* /conf/* /tmp/file /memory/* /copy/file /single 2>/dev/null) $(ls /copy)
echo "data:" $(cat /data/.synced /data/.unsynced 2>/dev/null)
echo early >/data/set-up; echo named >/named/file; echo changed >/copy/file; echo changed >/single
echo layer >/conf/file; echo tmp >/tmp/file; echo memory >/memory/file
echo changed >/fixed/file
echo "shares" $(cat /twice/file /part)
echo "/run has $(cat /run/file 2>/dev/null)"; echo kept >/run/file
echo "devices" $(ls /dev) "and $(cat /etc/resolv.conf)"
ignored=$(echo "through process 1:" $(ls /proc/1/fd) >/proc/1/fd/1)
exec 3<&0; (read -r line <&3; echo stdin has ended) &
ln -sf file /link; ln -sf file /memory/link
stat -c 'status %n %d %i %y %z' / /etc/hosts /link /conf/* /memory/* /data/* /run/file /dev/fd /usr/bin/start
trap 'echo stops cleanly; exit' USR1
httpd -p 80 -h /data
(until [ -e /memory/.written ]; do sleep 0.1; done; echo the client has written) &
sleep 1000 & wait
END
chmod +x files/usr/bin/start
"$tree/docs/examples/make-image.sh" app:1 app.tar --programs 'busybox gosu setpriv' --copy files:/ --user app:999 \
    --config '{"Entrypoint": ["start"], "WorkingDir": "/data", "Volumes": {"/data/": {}}, "StopSignal": "SIGUSR1"}'

write_target() { # more fields of the service
    cat >app.lua <<END
local app = { image = "app:1", ready = 80, serves = true, env = { BECOME = "gosu app" }, mounts = {
  { type = "volume", source = "named", target = "/named" }, { type = "tmpfs", target = "/memory" },
  { type = "bind", source = "project", target = "/copy" }, { type = "bind", source = "single", target = "/single" },
  { type = "bind", source = "files", target = "/fixed", read_only = true },
  { type = "bind", source = "project", target = "/twice" },
  { type = "bind", source = "project/file", target = "/part", read_only = true } } }
app.stdin_open, app.logs = true, { moments = { written = "the client has written" } }
for name, value in pairs { $1 } do app[name] = value end
return {
  doc = "an image beside a plain program",
  services = { app = app, plain = { command = { "sleep", "1000" }, serves = false } },
  open = function(_, node)
    local script = 'echo command in \$PWD as \$(id -u), \$(\$BECOME id -u) with \$(cat /named/file)'
    process.run({ "sh", "-c", "echo kept >.synced; sync .synced; echo lost >.unsynced" }, { node = node })
    print((select(2, process.run({ "sh", "-c", script }, { node = node }))))
    process.run({ "sh", "-c", ">/memory/.written" }, { node = node })
    return node
  end,
  operations = { read = function() return ok(nil) end },
}
END
}
cat >s.lua <<'END'
local fault = param("fault", "")
return {
  time = param("span", 1), settle = 120, min_ops = 1, client = { timeout = 120 }, disk_faults = true,
  workload = register { rate = 20, clients = 1, mix = { read = 1 } },
  nemesis = function(cluster)
    cluster:await("app: written")
    sleep(0.2)
    if fault == "power" then cluster:power_loss(1, { keep = 0, tear = 0 })
    else cluster:terminate(1, { grace = 120 }) end
    repeat sleep(0.1) until not cluster:status(1).up
    cluster:start_node(1)
  end,
}
END
# Each step waits for the one before. A machine that is too slow to finish them gets a longer run.
go() { # fields, options...
    write_target "$1"
    for span in 2 10 60; do
        rm -rf store
        run run s.lua --target ./app.lua --seed 1 --no-report --world "$world" --set span=$span "${@:2}"
        log=$(cat store/*/*/log 2>/dev/null || true)
        [[ $world == local && $status != 254 ]] || break
        if [[ $log == *"stops cleanly"*"runs as"* || $* == *power* && $log == *"runs as"*"runs as"* ]]; then break; fi
    done
}
logs() { expect_says "$who, $world: $1" "$log" "$2"; }

check_world() {
    go ''
    expect_valid "$who, $world: a node starts, stops and starts again"
    logs "chown and gosu work" '^runs as 999:999 on app in /data, owner 999, LANG \[\]$'
    logs "mounts begin with their files, but without a store" '^finds initial mine mine file$'
    logs "a restart empties only the tmpfs" '^finds initial early named layer tmp changed changed file$'
    logs "it gets the image's stop signal" '^stops cleanly$'
    logs "a read-only mount refuses writes" '/fixed/file: Read-only'
    expect_same "$who, $world: the user's files stay" "$(cat project/file single | xargs)" 'mine mine'
    expect_says "$who, $world: a command runs as with docker exec" "$err" 'command in /data as 0, 999 with named'
    logs "mounts of one folder share a copy" '^shares changed changed$'
    logs "/dev is small" '^devices fd full null ptmx pts random shm stderr stdin stdout tty urandom zero and nameserver'
    logs "/proc/1/fd has only the node's output" '^through process 1: 1 2$'
    expect_none "$who, $world: stdin stays open" "$(grep 'stdin has ended' <<<"$log" || true)"
    can_open_fuse || return 0
    go 'env = { BECOME = "setpriv --reuid app --regid 7 --clear-groups --nnp --bounding-set -all" }' --set fault=power
    logs "setpriv works" '^runs as 999:7 '
    logs "a power loss keeps the set-up and the writable layer" '^finds initial early named layer tmp changed changed'
    logs "with /run" '^/run has kept$'
    logs "and of later writes to a volume, those that were synced" '^data: kept$'
}

who="this user"
can "a power loss" fuse || true
for world in local sim; do check_world; done
run replay last
expect_same "the run replays" "$status $(grep -c '^note' <<<"$err")" '0 0'
expect_says "with the same times of files" "$out" 'the same as in the stored run'
expect_same "no file shows a real device" "$(awk '$1 == "status" { print ($3 > 3e6) }' <<<"$log" | sort -u)" 1
expect_same "no new link shows a real inode" \
    "$(awk '$1 == "status" && $2 ~ /link$/ { print ($4 >= 2e9) }' <<<"$log" | sort -u)" 1
echo other >single
run replay last
expect_says "a replay notices a change of a bound file" "$err" 'single has changed'
echo mine >single
go '' --repeat 2
expect_says "what stat says repeats" "$out" '^repeats '
expect_none "also in the trace" "$(grep -A 20 differ <<<"$out" || true)"

go 'stdin_open = false, user = "1001:0", directory = "../new", stop_signal = "HUP"'
logs "user and directory replace the image's" '^runs as 1001:0 on app in /new,'
logs "without stdin_open, stdin is empty" '^stdin has ended$'
expect_status "to die of the stop signal is no failure" 0
expect_none "stop_signal replaces the image's" "$(grep 'stops cleanly' <<<"$log" || true)"
refuses() { go "$1" && expect_run "it refuses $1" 254 "$2"; }
refuses 'user = "who"' 'has no user "who"'
refuses 'stop_signal = "SIGNAL"' 'stop_signal must name a signal'
refuses 'mounts = { { type = "tmpfs", target = "/x/.." } }' 'must be an absolute path other than'
refuses 'mounts = { { type = "volume", source = "../x", target = "/x" } }' 'not the name of a volume'
refuses 'mounts = { { type = "bind", source = "gone", target = "/x", read_only = true } }' 'cannot mount .*gone at /x'

who="an ordinary user"
[ "$(id -u)" -eq 0 ] || finish
as_ordinary_user "$who" || finish
can "$who" 'local|programs' || finish
for world in local sim; do check_world; done
finish
