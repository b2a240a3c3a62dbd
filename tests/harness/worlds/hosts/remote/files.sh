#!/usr/bin/env bash
# A target file's programs, files, logs and assertions work on hosts that share no file system with the controller.
# Tier: nightly real-time
# shellcheck source=tests/testbed.bash disable=SC2016 # the nodes' shells expand the variables
. "$(dirname "${BASH_SOURCE[0]}")/../../../../testbed.bash"
make_hosts 2

# The store lives in the Lua state of its only client. Its nodes run the shell commands, and then sleep.
try() { # commands, more fields of the target, nemesis, options...
    printf '%s\nexec sleep 1000\n' "$1" >'the node.sh'
    cat >store.lua <<END
local value
local target = { doc = "a test",
  node = function(cluster, node)
    return { argv = { "sh", cluster.here .. "/the node.sh", node.name },
      files = { ["etc/conf"] = cluster.here .. "/extra/word" } }
  end,
  ready = function() return true end,
  open = function() return {} end,
  operations = { read = function() return ok(value) end, write = function(_, _, v) value = v return ok(v) end },
}
for name, field in pairs { ${2:-} } do target[name] = field end
return target
END
    echo "return { nodes = 2, time = 2, min_ops = 1, checks = { linearizable() }, nemesis = ${3:-nil},
      workload = register { keys = 1, clients = 1, rate = 30, mix = { read = 1, write = 1 } } }" >s.lua
    rm -rf runs
    run run s.lua --target ./store.lua --hosts "$hosts" --connect "$connect" --links controller --no-report --out runs \
        "${@:4}"
    folder=$(echo runs/s-*)
}
after() { echo "function(c) c:await('$1') $2 end"; }                                    # moment, statements
up='logs = { moments = { up = "n2 is up" } },'
connect='enter {}'
mkdir extra
echo beside >extra/word
echo private >unnamed

try 'echo "$1 in $HOME: $(cat "$(cat etc/conf)" made input own | xargs); $(ls "${0%/*}" | xargs)"' \
    'prepare = function(_, node)
      if node.id == 2 then return { copy = 1, files = { own = "second" } } end
      return { files = { own = "first" },
        commands = { { "sh", "-c", "echo $HOME >made; ln -s made link; echo a >/tmp/left" },
                     { "sh", "-c", "cat >input", stdin = "typed\n" } } }
    end' '' --keep-disks
expect_says "prepare runs on the node's host, with its input" "$(cat "$folder/n1/log")" \
    '^n1 in /tmp/h1: beside /tmp/h1 typed first;'
expect_says "a prepared disk is copied to another host" "$(cat "$folder/n2/log")" \
    '^n2 in /tmp/h2: beside /tmp/h1 typed second;'
expect_says "only named files leave the target's folder" "$(cat "$folder/n2/log")" '; extra the node.sh$'
expect_none "what prepare leaves in /tmp is gone" "$(grep 'outside its directory' <<<"$out$err")"
expect "--keep-disks brings the disks back" [ "$(cat "$folder/n2/disk/link")" = /tmp/h1 ]

# The hosts' monotonic clocks are behind, so a line would seem to precede the run if nobody corrected its time.
behind=(unshare --time --monotonic=-20 --fork)
if enter h1 "${behind[@]}" true 2>/dev/null; then
    connect+=" ${behind[*]}"
else
    skip "clock offsets: cannot make a time namespace"
fi
try 'cat etc/conf; echo; echo edited >etc/conf; sleep 0.5; echo "$1 is up"' "$up" \
    "$(after up 'c:during(process.kill(2), 0.1)')"
expect_says "a restart keeps a file that the node has changed" "$(cat "$folder/n2/log")" '^edited$'
expect_says "a line has the time of the run" "$(cat "$folder/logs.txt")" '^ *[0-9]+\.[0-9]+ n2 n2 is up$'
connect='enter {}'
[ "$status" -ne 0 ] || expect "the disks of a valid run stay behind" [ ! -e "$folder/n2/disk" ]

try 'echo "found: $(ls | xargs)"; echo a >synced; sync synced .; echo b >lost; sleep 0.5; echo "$1 is up"' "$up" \
    "$(after up 'c:during(disk.power_loss(2, { keep = 0, tear = 0 }), 0.1)')"
expect_run "a power loss reports what it did" '[02]' 'power loss of n2 at .*lost is gone'
expect_says "and the node sees it" "$(cat "$folder/n2/log")" '^found: data etc synced$'
try 'sleep 0.5; echo "$1 is up"' "$up" "$(after up 'c:during(disk.power_loss(2), 0.1)')"
expect_run "on an unused disk it has no effect" 2 'has not written any file'

try 'echo data >file; echo data >/tmp/stray; [ $1 = n1 ] || echo "panic: planted"'
expect_run "a line of a log is a failure" '[12]' 'logs .*panic: planted \(n2'
expect_run "data outside the folder is noticed" '[12]' 'wrote /tmp/stray outside its directory'
expect "the disks of a failed run come back" [ "$(cat "$folder/n2/disk/file")" = data ]
try 'printf "{\"antithesis_assert\": {\"assert_type\": \"always\", \"must_hit\": true, " >$ANTITHESIS_SDK_LOCAL_OUTPUT
    sleep 0.2; echo "\"hit\": true, \"condition\": false, \"message\": \"planted\"}}" >>$ANTITHESIS_SDK_LOCAL_OUTPUT'
expect_run "so is a broken assertion" '[12]' 'assertions .*"planted" is false'
quoting='{"assert_type": "always", "hit": true, "condition": false, "message": "input/output error"}'
try "while echo a >file && sync file; do sleep 0.05; done
    echo '{\"antithesis_assert\": $quoting}' >\$ANTITHESIS_SDK_LOCAL_OUTPUT; exit 1" '' \
    'function(c) sleep(0.2) c:during(disk.error(2, { sync = 1 }), 0.5) end'
expect_run "a failed sync excuses an assertion and an exit, each reported once" '[02]' \
    'assertions +valid [^;]*explains  .* exits +valid'
try '' 'node = function() return { programs = { { name = "a", argv = { "sleep", "1000" } },
      { name = "b", argv = { "sh", "-c", "echo last words; exit 3" } } } } end'
expect_run "an exit comes with the end of the program's log" '(1|2|254)' 'b exited .*status 3.*/b.log: last words'

mkdir bin
cp /bin/true bin/only-here
PATH=$PWD/bin:$PATH try '' 'install = { command = "only-here" }'
expect_run "a program that only the controller has is refused" 254 'host h1 .*n1 needs only-here'
try '' 'ready = function(_, node) process.run { "touch", node.folder .. "/file" } return true end'
expect_run "a command on the controller cannot name a node's folder" 2 'process.run .* on the controller'
expect_refused "a restore on all nodes is refused" 'a run across hosts lacks' run backup-restore --hosts "$hosts"
expect_none "the hosts keep no folder of a run" "$(enter h1 find /tmp -name 'run-*')"
finish
