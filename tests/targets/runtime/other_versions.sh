#!/usr/bin/env bash
# Shipped targets adapt to versions of their systems that Debian 12 does not have. Scripts stand in for those servers,
# and print how they were started; or a wrapper of the target file changes the answers.
# Tier: nightly
# shellcheck source=tests/program.bash disable=SC2016 # the programs' shells expand the variables
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
can "other versions" 'local|programs' || finish

program() { # path, its answer to --version, what it does otherwise
    mkdir -p "$(dirname "$1")"
    printf '#!/bin/sh\n[ "$1" != --version ] || { echo >>"$0.asked"; exec echo "%s"; }\n%s\n' "$2" "$3" >"$1"
    chmod +x "$1"
}
printed() { cat store/*/n*/log | sed -n 's/^got //p' | sort -u; }
start() { rm -rf store; run run calm --set nodes=3 --seed 1 --no-report --target "$1"; }

# The names are those in server/embed/config.go and server/features of each version.
for version in 3.6.14 3.7.1; do
    program "$version/etcd" "etcd Version: $version" 'echo got $(env | grep ^ETCD_ | grep -v ETCD_LOG | sort); exit 7'
done
five=compaction_batch=1:catchup_entries=20:check_interval=5s:initial_check=true:lease_checkpoints=true
old=$(printf 'ETCD_EXPERIMENTAL_%s\n' COMPACTION_BATCH_LIMIT=1 SNAPSHOT_CATCHUP_ENTRIES=20 CORRUPT_CHECK_TIME=5s \
    INITIAL_CORRUPT_CHECK=true ENABLE_LEASE_CHECKPOINT{,_PERSIST}=true | sort)
new=$(printf 'ETCD_%s\n' COMPACTION_BATCH_LIMIT=1 SNAPSHOT_CATCHUP_ENTRIES=20 CORRUPT_CHECK_TIME=5s \
    FEATURE_GATES=InitialCorruptCheck=true,LeaseCheckpoint=true,LeaseCheckpointPersist=true | sort)
variables() { printed | tr ' ' '\n' | sort; }
start "etcd:bin=3.6.14/etcd:$five"
expect_same "etcd 3.6 gets only the experimental options" "$(variables)" "$old"
start "etcd:bin=3.7.1/etcd:$five"
expect_same "etcd 3.7 gets their successors" "$(variables)" "$new"
expect "a run does not ask for the version at each start" [ "$(wc -l <3.7.1/etcd.asked)" -le 3 ]
start "etcd:bin=3.6.14/etcd:$five:version=3.7"
expect_same "the setting version replaces the server's answer" "$(variables)" "$new"
start "etcd:bin=3.6.14/etcd:$five:version=new"
expect_said "a wrong version is refused" 254 'version must look like 3.7'

emulates() { # its own version
    program "$1/kube-apiserver" "Kubernetes v$1" 'echo "got $*" | grep -o "emulated.*" | sed "s/^/got /"; exit 7'
    PATH=$PWD/$1:$PATH start "kubernetes${2:-}"
    printed
}

cat >restore.lua <<'END'
return { nodes = 1, time = 4, min_ops = 1, settle = 3, checks = { restored() },
  workload = set { keys = 1, clients = 1, rate = 10, mix = { ["set-add"] = 1 } },
  nemesis = operator.restore { after = 0.5, age = 0.1, down = 0.1 } }
END
cat >short.lua <<'END'
return { nodes = 3, time = 1, settle = 2, min_ops = 1, workload = register { clients = 1, rate = 20 } }
END
# Writes etcd's target file, in which the answers of the second member have a text replaced.
altered_etcd() { # FROM TO
    cat - "$tree/targets/shipped/etcd.lua" >altered.lua <<END
local connect = http.connect
function http.connect(address)
  local real = connect(address)
  local function post(_, ...)
    local status, body, sent = real:post(...)
    return status, status and address:find("%.2:") and body:gsub('$1', '$2') or body, sent
  end
  return { post = post, get = function(_, ...) return real:get(...) end, close = function() real:close() end }
end
END
}

if can "newer versions beside a real etcd" etcd; then
    real=$(command -v etcd)
    expect_same "Kubernetes 1.34 emulates 1.32" "$(emulates 1.34.3)" emulated-version=1.32
    expect_same "Kubernetes 1.36 goes back only three versions" "$(emulates 1.36.0)" emulated-version=1.33
    expect_same "the setting version wins" "$(emulates 1.36.0 :version=1.35)" emulated-version=1.35
    expect_same "Kubernetes 1.30 cannot emulate" "$(emulates 1.30.2)none" none

    program new/etcd 'etcd Version: 3.6.14' "exec $real \"\$@\""
    program new/etcdutl '' 'echo "got etcdutl $1 $2"; exit 7'
    rm -rf store
    run run restore.lua --seed 1 --no-report --target etcd:bin=new/etcd
    expect_same "etcd 3.6 is restored with the etcdutl beside it" "$(printed)" "etcdutl snapshot restore"

    altered_etcd ',"' ', "' # as in some builds from 3.6 on
    run run short.lua --seed 1 --no-report --target ./altered.lua
    expect_said "spaces do not change etcd's digest" 0 'the digests are equal'
    altered_etcd '"version":"' '"version":"1'
    run run short.lua --seed 1 --no-report --target ./altered.lua
    expect_said "another version of a key does" 1 'recovers +invalid .*digest'
fi

# An API server whose watches end with the error 410: first as its cache words it, and then as etcd's storage does.
cat >expired.lua <<END
local messages = { "too old resource version: 1 (9)", "The resourceVersion for the provided watch is too old." }
local function get()
  return 200, json.encode { type = "ERROR", object = { code = 410, message = table.remove(messages, 1) } }
end
local kubernetes = (function()
$(cat "$tree/targets/shipped/kubernetes.lua")
end)()
return { doc = "a test", node = function() return { argv = { "sleep", "1000" } } end,
  ready = function() return true end,
  open = function() return { http = { get = get } } end, operations = { watch = kubernetes.operations.watch } }
END
cat >watches.lua <<'END'
local watch = { f = "watch", key = "", value = 2 }
return { nodes = 1, time = 1, workload = generator { clients = 1, checks = { "watch" }, { watch, watch } } }
END
run run watches.lua --seed 1 --no-report --target ./expired.lua
run convert last --to jsonl -o history.jsonl
expect_same "a refused watch has a revision only if Kubernetes names one" \
    "$(jq -c 'select(.type == "ok") | .value' history.jsonl | paste -sd' ')" '["compacted",9] ["compacted",null]'
finish
