#!/usr/bin/env bash
# A node is a small machine, the same in both worlds, as root and as an ordinary user. The node is a script that prints
# what it finds at each start.
# Tier: nightly real-time
# shellcheck disable=SC2317 source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

if ! unshare -Urm true 2>/dev/null; then
    skip "surroundings: this user cannot create namespaces"
    finish
fi
# These must lie in /tmp itself, whatever TMPDIR is.
installed=$(mktemp -d /tmp/harrow-installed.XXXXXX) unrelated=$(mktemp /tmp/harrow-unrelated.XXXXXX)
trap 'rm -rf "$temporary" "$installed" "$unrelated"' EXIT
cp "$harrow" harrow # an ordinary user may not be able to read the clone
harrow=$temporary/harrow
mkdir -p "$installed"/{bin,share} other/with-a-longer-name
chmod 777 . "$installed"
echo "from share" >"$installed/share/text"
cat >"$installed/bin/uname" <<'END'
#!/bin/sh
cat "${0%/*}/../share/text"
END
cp /bin/true other/with-a-longer-name/unused-program
chmod +x "$installed/bin/uname"
echo "$unrelated" >unrelated.txt

cat >node.sh <<'END'
here=${0%/*}
private() { [ ! -e /tmp/harrow.pid ] && [ ! -e /dev/shm/harrow.pid ] && [ "$(wc -l </proc/sysvipc/shm)" = 1 ]; }
echo "folder: $(ls) $(stat -c %a data)"
echo "names: $(cat /proc/sys/kernel/hostname) $(getent hosts n1 n2 | tr -s ' \n' ' ')"
echo "network: $(ls /sys/class/net | tr '\n' ' ')$(cat /sys/class/net/eth0/operstate)" \
    "$(cut -f 1,2 /proc/net/route | tail -n +2)"
echo "environment: $TZ $HOME $(tr '\0' '\n' </proc/$$/environ | grep -c '^TZ=')" \
    "$(grep -zao '^V.' /proc/$$/environ | tr -d '\0')"
echo "path: $(uname)"
echo "unrelated: $(test -e "$(cat "$here/unrelated.txt")" || echo hidden)"
if private; then echo "start: fresh, process $$"; else echo "start: used"; fi
echo $$ | tee /tmp/harrow.pid >/dev/shm/harrow.pid
ipcmk -M 4096 >/dev/null
case $1 in
tmp) mkdir -p /tmp/harrow-store && echo 1 >/tmp/harrow-store/value ;;
outside) exec 9>"$here/value" && echo 1 >&9 ;;
briefly) echo 1 >"$here/value" ;;
daemon)
    echo "earlier children: $(cat /proc/[0-9]*/comm | grep -c sleep)"
    sleep 1000 &
    ;;
esac
exec perl -MSocket -e 'my $where = 0 + \my @array;
    print STDERR "memory: $where @{[(split / /, `cat /proc/$$/stat`)[27]]}\n";
    socket(S, AF_INET, SOCK_STREAM, 0) && setsockopt(S, SOL_SOCKET, SO_REUSEADDR, 1) &&
        bind(S, sockaddr_in(9, INADDR_ANY)) && listen(S, 9) or die $!;
    close C while accept C, S'
END
cat >node.lua <<'END'
return {
  doc = "Prints what a node finds",
  settings = { store = { "none", "tmp", "outside", "briefly", "daemon" } },
  node = function(cluster)
    return { argv = { "sh", cluster.here .. "/node.sh", cluster.settings.store },
      env = { TZ = "Asia/Tokyo", HOME = "/home/node", V3 = "", V1 = "", V4 = "", V2 = "" } }
  end,
  ready = function(_, node)
    local c = tcp.connect(node.address, 9)
    if c then c:close() end
    return c ~= nil
  end,
  leader = function() return 1 end,
  open = function() return true end,
  operations = { read = function() return ok(nil) end },
}
END
cat >idle.lua <<'END'
return { nodes = 1, time = 0.2, min_ops = 1, checks = {}, workload = register { rate = 50, mix = { read = 1 } } }
END
cat >restarts.lua <<'END'
return { nodes = 2, time = 0.3, settle = 60, min_ops = 1, checks = {},
  workload = register { rate = 50, mix = { read = 1 } },
  nemesis = function(cluster)
    cluster:power_loss(1)
    cluster:kill(2)
    sleep(1)
  end }
END
sed /power_loss/d restarts.lua >kill.lua
sed 's/kill(2)/terminate(1, { grace = 60 })/' kill.lua >terminate.lua

as=(env)
run_node() { # scenario, settings of the target, options...; sets `folder` to the run's
    rm -rf runs value
    status=0
    PATH=$installed/bin:$PATH "${as[@]}" "$harrow" run "$1" --target "./node.lua$2" --seed 1 --out runs --no-report \
        "${@:3}" >out.txt 2>err.txt </dev/null || status=$?
    out=$(cat out.txt) err=$(cat err.txt) folder=$(dirname "$(find runs -name n1 -print -quit)")
}
said() { sed -n "s/^$2: //p" "$folder/$1/log"; } # node, subject
expect_logged() {                                   # what, node, subject, text at the first start
    local found
    found=$(said "$2" "$3" | head -n 1)
    if [ "$found" = "$4" ]; then ok "$1"; else not_ok "$1" "'$found', not '$4'; $(evidence)"; fi
}

check_machine() { # who, world
    local in="$1, $2 world" segments
    segments=$(wc -l </proc/sysvipc/shm)
    if can_open_fuse; then
        run_node restarts.lua "" --world "$2"
        expect "$in: a power loss empties /tmp and shared memory" \
            [ "$(said n1 start)" = $'fresh, process 2\nfresh, process 2' ]
    else
        run_node kill.lua "" --world "$2"
        skip "$in: a power loss: this user cannot open /dev/fuse"
    fi
    expect_logged "$in: the folder holds data, with mode 700" n1 folder "data 700"
    expect_logged "$in: a node has its own name, and knows all" n2 names "n2 10.77.0.1 n1 10.77.0.2 n2 "
    expect_logged "$in: a node has an interface with a route" n2 network $'eth0 lo up eth0\t00004D0A'
    expect_logged "$in: env replaces, in a fixed order" n1 environment "Asia/Tokyo /home/node 1 V1V2V3V4"
    expect_logged "$in: a script finds the user's program, and that its files" n1 path "from share"
    expect_logged "$in: the rest of /tmp is hidden" n1 unrelated hidden
    expect "$in: a kill keeps /tmp and shared memory" [ "$(said n2 start)" = $'fresh, process 2\nused' ]
    expect "$in: nothing stays on the machine" \
        [ ! -e /tmp/harrow.pid -a ! -e /dev/shm/harrow.pid -a "$(wc -l </proc/sysvipc/shm)" = "$segments" ]
    expect_none "$in: a pid file is no cause for a warning" "$(grep -h 'outside its directory' out.txt err.txt || true)"
    expect_says "$in: a run records what a script executes" "$(cat "$folder/program.txt")" "$installed/bin/uname"
}

check_warnings() { # world
    run_node idle.lua :store=tmp --world "$1"
    expect_says "$1 world: data in /tmp gets a warning" "$out$err" \
        'n1 wrote /tmp/harrow-store/value outside its directory'
    run_node idle.lua :store=outside --world "$1"
    expect_says "$1 world: data elsewhere gets a warning" "$out$err" "n1 wrote $(pwd -P)/value outside its directory"
    [ "$1" = sim ] || return 0
    run_node idle.lua :store=briefly
    expect_says "sim world: so does a file that is closed again" "$out$err" "n1 wrote $(pwd -P)/value outside"
}

check_exit() { # world
    run_node terminate.lua :store=daemon --world "$1"
    expect "$1 world: the children of a node end with it" [ "$(said n1 'earlier children')" = $'0\n0' ]
}

check_path_and_replay() {
    local first
    run_node idle.lua "" --json
    first="$(field trace_hash <out.txt) $(said n1 memory)"
    PATH=$PWD/other/with-a-longer-name:/no/such/folder:$PATH:/usr/bin run_node idle.lua "" --json
    expect_says "a run has a hash, and its node prints addresses" "$first" '^[0-9a-f]{16} [0-9]+ [0-9]+$'
    expect "the text of PATH changes neither" [ "$(field trace_hash <out.txt) $(said n1 memory)" = "$first" ]
    PATH=$installed/bin:$PATH run replay last --out runs
    expect_none "a replay says nothing of programs that are the same" "$(grep changed out.txt err.txt || true)"
    run replay last --out runs
    expect_says "a replay says when PATH leads to another program" "$err" "was $installed/bin/uname .* is now /"
    echo >>"$installed/bin/uname"
    PATH=$installed/bin:$PATH run replay last --out runs
    expect_says "a replay says when a program of a script has changed" "$err" "$installed/bin/uname has changed"
}

worlds=(local)
if [ "$(uname -m)" = x86_64 ]; then
    worlds+=(sim)
    check_path_and_replay
else
    skip "surroundings in simulated time: it needs an x86-64 processor"
fi
for world in "${worlds[@]}"; do
    check_machine "user $(id -u)" "$world"
    check_warnings "$world"
    check_exit "$world"
done
as=(setpriv --reuid=65534 --regid=65534 --clear-groups)
if "${as[@]}" unshare -Urm true 2>/dev/null; then
    for world in "${worlds[@]}"; do check_machine nobody "$world"; done
fi
finish
