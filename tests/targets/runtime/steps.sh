#!/usr/bin/env bash
# The steps of a target file (docs/reference/target-file.md), in both worlds. The nodes are shell scripts that talk
# through files.
# Tier: nightly real-time
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "steps" 'local|programs' || finish

# target FILE <<< FIELDS: a target whose nodes print their user and sleep. Later fields replace earlier ones.
target() {
    cat >"$1" <<END
local tries, value = 0, nil
return {
  doc = "steps",
  node = function()
    return { argv = { "sh", "-c", 'echo "user \$(id -u) owner \$(stat -c %u data)"; : >data/a; exec sleep 1000' } }
  end,
  ready = function() return true end,
  open = function(cluster) return cluster end,
  operations = with_update(function(_, _, change)
    local new, outcome = change(value)
    if not outcome then value = new end
    return outcome or ok(new)
  end, { read = function() return ok(value) end, write = function(_, _, new) value = new return ok(new) end }),
  $(cat)
}
END
}
cat >once.lua <<'END'
return { nodes = 2, time = 0.5, settle = 0.5, min_ops = 1, workload = register { clients = 1, keys = 1, rate = 20 } }
END
sed 's/time = 0.5/time = 1, nemesis = function(c) sleep(0.1) c:during(process.kill(2), 0.05) end/' \
    once.lua >restart.lua

target shared.lua <<'END'
user = true,
setup = function()
  tries = tries + 1
  assert(tries > 1, "too early")
  os.sleep(1.1) -- longer than ready may take
  print("setup", tries)
  return { token = "secret" .. tries }
end,
started = function(cluster, node)
  tries = tries + 1
  if tries == 1 then return nil, "too early" end
  print("started", node.name, cluster.shared.token)
end,
ready = function(cluster) return tries > 1 or print("ready came first") end,
open = function(cluster) return cluster.shared.token == "secret2" or print("a client lacks the token") end,
END
for world in sim local; do
    run run restart.lua --target ./shared.lua --world $world --seed 1 --no-report --out "shared-$world"
    expect_status "$world: a run with steps is valid" 0
    expect "$world: setup runs once, and started after each start" \
        [ "$(grep '^shared:' err.txt | sort | cut -d' ' -f2- | xargs)" = \
        "setup 2 started n1 secret2 started n2 secret2 started n2 secret2" ]
    expect "$world: the user is not root, and owns the folder" grep -rqx "user 65534 owner 65534" "shared-$world"
done

cat >ids.pl <<'END'
use POSIX;
use Socket;
sub outcome { $_[0] ? "ok" : $!{EPERM} ? "EPERM" : $! + 0 }
open my $file, ">", "data/a";
for my $id (0, 65533, 65535, 65534) {
    print STDERR "id $id: ", join(" ", outcome(chown $id, -1, "data/a"), outcome(chown -1, $id, $file),
        outcome(POSIX::lchown($id, $id, "data/a")), outcome(setuid $id), outcome(setgid $id),
        outcome(do { $! = 0; $> = $id; !$! }), outcome(do { $! = 0; $( = $id; !$! })), "\n";
}
socket(S, AF_INET, SOCK_STREAM, 0) && bind(S, sockaddr_in(7000, INADDR_ANY)) && listen(S, 9) && sleep 1000;
END
target ids.lua <<'END'
user = true,
node = function(cluster) return { argv = { "perl", cluster.here .. "/ids.pl" } } end,
ready = function(_, node) return tcp.connect(node.address, 7000) ~= nil end,
END
for world in sim local; do
    run run once.lua --target ./ids.lua --world $world --set nodes=1 --no-report --out "ids-$world"
    expect_says "$world: another user or group is forbidden, not invalid" "$(cat "ids-$world"/*/n1/log | xargs)" \
        '^(id (0|65533|65535):( EPERM){7} ){3}id 65534:( ok){7}$'
done

export XDG_CACHE_HOME=$PWD/cache
echo first >input
target prepared.lua <<'END'
user = true,
prepare = function(cluster, node)
  if node.id == 2 then return { copy = 1, files = { ["data/more"] = "standby" } } end
  return { files = { script = 'echo "$WORD $(id -u) $(cat "$HERE/input") $(od -An -N8 -tx8 /dev/urandom)" >data/made' },
    commands = { { "sh", "script" }, { "sh", stdin = "ln -s made data/link" } },
    env = { WORD = "made", HERE = cluster.here } }
end,
node = function() return { argv = { "sh", "-c", "cat data/link data/more; ls -fi data; exec sleep 1000" } } end,
END
prepared() { # FOLDER OPTIONS...: sets `made` to what the commands wrote, if both nodes have found it
    run run once.lua --target ./prepared.lua --no-report --json --out "$@"
    made=$(find "$1" -path '*/n[12]/log' -exec grep -h '^made' {} + | uniq -d)
}
stamps() { stat -c '%i %y' cache/harrow/disks/*/stamp; }
prepared real --world local
expect_says "local: both nodes find what was prepared" "$status $made" '^0 made 65534 first'
expect "local: a copy gets files of its own" grep -rq --include=log '^standby' real
prepared empty --seed 1
expect_says "sim: both nodes find what was prepared" "$status $made" '^0 made 65534 first'
first=$made hash=$(field trace_hash <out.txt) before=$(stamps)
prepared filled --seed 1
expect "a seed has one hash with an empty and with a filled cache" [ "$(field trace_hash <out.txt)" = "${hash:?}" ]
prepared other --seed 2
expect "later runs and seeds use the cache" [ "$made $(stamps)" = "$first $before" ]
rm cache/harrow/disks/*/disk/data/made
prepared damaged --seed 3
expect "a damaged image is made again, and the same for any seed" [ "$made" = "$first" ]
echo second >input
prepared changed --seed 1
expect_says "a change of a file that was read renews the image and its copy" "$made" '^made 65534 second'
sed -i 's|ln -s made|echo made anew >data/new; ln -s new|' prepared.lua
prepared fed --seed 1
expect "so does a change of a command's input" [ "$made" = "made anew" ]
rm -r cache
for i in 1 2 3; do
    "$harrow" run once.lua --target ./prepared.lua --seed 1 --no-report --json --out "at-once$i" >$i.json 2>$i.txt &
done
wait
expect "runs can fill the cache at once" [ "$(cat [123].json | grep -c "$(field trace_hash <out.txt)")" = 3 ]

target optional.lua <<'END'
prepare = function(cluster)
  local script = '{ [ -f "$0/tested" ] && echo tested; cat "$0/opened"; echo end; } >data/made 2>/dev/null'
  return { commands = { { "sh", "-c", script, cluster.here } } }
end,
END
made_optional() {
    XDG_CACHE_HOME=$PWD/optional run run once.lua --target ./optional.lua --seed 1 --no-report
    sort -u optional/harrow/disks/*/disk/data/made | xargs
}
expect_same "a command can look for files that are missing" end "$(made_optional)"
: >tested
expect_same "a new file that it had tested for renews the image" 'end tested' "$(made_optional)"
echo opened >opened
expect_same "and so does one that it had tried to open" 'end opened tested' "$(made_optional)"

# Each word has its own entry of 1 MiB, and the limit is enough for three.
target sized.lua <<'END'
settings = { word = "a" },
prepare = function(cluster, node)
  return node.id == 1 and { files = { ["data/" .. cluster.settings.word] = ("x"):rep(1 << 20) } }
end,
END
export XDG_CACHE_HOME=$PWD/small
use() { # WORDS...
    for word; do
        HARROW_CACHE_LIMIT=${limit:-3600K} "$harrow" run once.lua --target "./sized.lua:word=$word" \
            --seed 1 --no-report >"$word.txt" 2>&1 || echo "$word: $(cat "$word.txt")"
    done
}
cached() { basename -a small/harrow/disks/*/disk/data/* | sort | xargs; }
expect "the cache drops the entry that was used least recently" [ "$(use a b c a d && cached)" = "a c d" ]
entry=$(echo small/harrow/disks/*/disk/data/c)
exec {lock}<"${entry%/disk/*}.lock"
flock "$lock"
expect "but none that is in use" [ "$(limit=1K use e && cached)" = "c e" ]
exec {lock}<&-
expect "it drops the lock files, too" [ "$(find small -name '*.lock' | wc -l)" = 2 ]
expect_none "runs can remove each other's entries" "$(for i in 1 2 3; do limit=1K use "f$i" g & done; wait)"
expect_says "a limit must be a size" "$(limit=much use a)" 'HARROW_CACHE_LIMIT must be a size'

timeouts() { # TAKES OPTIONS...: what the file sees
    target timeouts.lua <<<"takes_timeouts = $1, setup = function(c) print(c.election_timeout, c.heartbeat) end"
    run run once.lua --target ./timeouts.lua --seed 1 --no-report "${@:2}"
    echo "$status $(grep '^timeouts:' err.txt)"
}
expect "a scenario's timeouts reach the file" [ "$(timeouts true --set election_timeout=0.3)" = "0 timeouts: 0.3 0.05" ]
expect "their defaults do not" [ "$(timeouts true)" = "0 timeouts: nil nil" ]
expect "without takes_timeouts the run is unknown" [ "$(timeouts false --set heartbeat=0.1)" = "2 timeouts: nil nil" ]
cuts='function(c) return nil, c.heartbeat > 0.06 and "too long" end'
expect "a function can accept them" [ "$(timeouts "$cuts" --set heartbeat=0.06)" = "0 timeouts: 0.3 0.06" ]
expect "or report a change" [ "$(timeouts "$cuts" --set heartbeat=0.1 | cut -c1)" = 2 ]
expect "with its reason" grep -q 'not applied.*: heartbeat (too long)' out.txt
expect "its mistake makes the run unknown" [ "$(timeouts 'function() return 1 end' --set heartbeat=0.1 | cut -c1)" = 2 ]

# The first call of started for n2's second process waits, and the third start must end that wait.
target waits.lua <<'END'
started = function(_, node)
  tries = tries + 1
  if node.id == 2 and tries == 2 then os.sleep(50) end
  print(node.name, tries)
end,
END
sed 's/c:during.*0.05)/for _ = 1, 2 do & sleep(0.4) end/; s/time = 1/time = 2/' restart.lua >twice.lua
run run twice.lua --target ./waits.lua --seed 1 --no-report
expect "a new start cancels started" [ "$(grep '^waits: n2' err.txt | xargs)" = "waits: n2 1 waits: n2 3" ]

target setting.lua <<'END'
settings = { flush = "always" },
prepare = function(cluster) return cluster.settings.flsuh end,
END
target node.lua <<<'node = function() return { argv = { "sleep", "1000" }, file = {} } end,'
target status.lua <<<'status = function() return { role = "leader", aplied = 1 } end,'
for world in sim local; do
    run run once.lua --target ./setting.lua --world $world --seed 1 --no-report --json
    expect_says "$world: a misspelt setting is in the result" "$status $(jq -c .notes out.txt)" "^0 .*lua:15: .*'flsuh'"
    for case in node:file status:aplied; do
        expect_refused "$world: a misspelt field of ${case%:*} is an error" "${case%:*}.lua:14: .*'${case#*:}'" \
            run once.lua --target "./${case%:*}.lua" --world $world --seed 1 --no-report
    done
done

target wordy.lua <<'END'
status = function() return { role = "role " .. math.random(1000) } end,
END
run hunt once.lua --time 10 --target ./wordy.lua --seeds 1 --jobs 1 --json
expect_says "a hunt says that it has cut the warnings" "$out" 'more warnings than fit here'
expect_says "and so does the process that prints them" "$err" 'warning: the target file has more warnings'

target sharing.lua <<<'setup = function() return require("lib.common").escape("a", "a") end'
run run once.lua --target ./sharing.lua --seed 1 --no-report --out sharing
expect "a stored run keeps the shipped modules that its file requires" grep -rq 'function common.escape' sharing

never() { # WHAT PATTERN FIELDS
    target never.lua <<<"$3"
    expect_refused "$1" "$2" run once.lua --target ./never.lua --seed 1 --no-report
}
for i in first second; do
    never "a command that fails is shown the $i time" 'cannot prepare n1: sh exited with status 3; .*/log: no room' \
        'prepare = function() return { commands = { { "sh", "-c", "echo no room; exit 3" } } } end'
done
never "a command must be a list" 'never.lua:[0-9]+: prepare: commands\[1\] must be a list' \
    'prepare = function() return { commands = { "initdb" } } end'
never "the input of a command must be text" 'commands\[1\]: stdin must be a string, not a table' \
    'prepare = function() return { commands = { { "cat", stdin = {} } } } end'
never "a node cannot copy itself" 'copy must be the number of an earlier' 'prepare = function() return { copy = 1 } end'
never "prepare runs no program itself" 'prepare cannot use' 'prepare = function() process.run { "true" } end'
never "the last error of setup is shown" 'setup\(\) fails: .*no keys' 'setup = function() error("no keys") end'
never "a setup that hangs is named" 'setup\(\) (has not returned|fails: .*time limit)' \
    'setup = function() os.sleep(100) end'
never "a result that cannot be shared is refused" 'cannot be shared' 'setup = function() return print end'
never "the last reason of started is shown" 'started\(\) fails: sealed' \
    'started = function() return false, "sealed" end'
printf '#!/bin/sh\r\nsleep 100\r\n' >crlf.sh && chmod +x crlf.sh
never "sim: a script with CRLF is explained" 'crlf.sh: .*ends with CRLF' \
    'node = function(cluster) return { argv = { cluster.here .. "/crlf.sh" } } end'
expect_refused "local: so it is" 'crlf.sh: .*ends with CRLF' run once.lua --target ./never.lua --world local --no-report
never "a wrong port is named" 'cannot connect to http://10.77.0.1:81,' \
    'ready = function(_, node) return http.connect("http://" .. node.address .. ":81"):get("/") end'
never "and so is the program that is waited for" 'ready\(\) of the program first .* cannot connect to 10.77.0.1:82,' \
    'node = function(_, node) return { programs = {
       { name = "first", argv = { "sleep", "100" }, ready = function() return tcp.connect(node.address, 82) end },
       { name = "second", argv = { "sleep", "100" } } } } end'
never "the last reason of ready is shown" 'does not return true: loading' \
    'ready = function() return false, "loading" end, status = function() error("no status") end'
never "start_limit ends a start early" 'after 2 simulated seconds' 'start_limit = 2, ready = function() end'
target slow.lua <<<'start_limit = 80, setup = function() os.sleep(70) end'
run run once.lua --target ./slow.lua --no-report
expect_status "and allows a step more than a minute" 0

# The quoted end of the log is cut within the frames. Only the second text is longer than all that harrow reads.
for frames in 500 5000; do
    [ $frames = 500 ] && quoted='the end of n[12]/log: out of cheese\. ' || quoted='see n[12]/log\. '
    never "the quote of a log with $frames frames begins at a line" "$quoted" "node = function() return { argv = {
        'sh', '-c', 'echo out of cheese; yes \" at_some_frame_of_the_stack\" | head -n $frames; exit 3' } } end"
done

never "a line that is cut ends with an ellipsis" 'the end of n[12]/log: 0{140}…\. ' \
    'node = function() return { argv = { "sh", "-c", "printf %0200d 0; echo; exit 3" } } end'

target sparse.lua <<'END'
prepare = function() return { commands = { { "sh", "-c",
  "truncate -s 100M data/device; echo middle >>data/device; truncate -s 300M data/device" } } } end,
node = function() return { argv = { "sh", "-c",
  "echo $(stat -c %s data/device) $(dd if=data/device bs=1 skip=100M count=6 status=none); exec sleep 100" } } end,
END
XDG_CACHE_HOME=$PWD/holes run run once.lua --target ./sparse.lua --no-report --out sparse
XDG_CACHE_HOME=$PWD/holes run replay last --out sparse # which keeps the disks
expect "a sparse file keeps its size and its data" grep -qx '314572800 middle' sparse/*/n2/log
expect "the nodes' disks are kept" [ "$(find holes sparse -name device | wc -l)" -ge 3 ]
expect "and its holes, in the cache and on the disks" between "$(du -skc holes sparse | awk 'END {print $1}')" 1 3000

finish
