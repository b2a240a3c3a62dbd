#!/usr/bin/env bash
# A container sees its image, its mounts and what harrow provides, and cannot change the user's files
# (docs/reference/applications.md#how-a-node-runs).
# Tier: ci real-time
# shellcheck disable=SC2016
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
can "the machine's files" 'local|programs' || finish
export XDG_CACHE_HOME=$PWD/cache HARROW_IMAGES=$PWD/app.tar

# Like /tmp/kafka-logs: the image and the machine both have this directory, and a variable names it.
data=$(mktemp -d /tmp/data.XXXXXX) memory=$(mktemp -d /dev/shm/data.XXXXXX)
trap 'report_crashes; rm -rf "$data" "$memory" "$temporary"' EXIT
mkdir -p image project/checks on-path
echo image >image/state
echo machine | tee "$data/state" "$memory/state" project/file project/checks/helper_file on-path/file >beside
"$tree/docs/examples/make-image.sh" app:1 app.tar --programs 'cat ls sleep' --copy "image:$data"
export PATH=$PWD/on-path:$PATH

cat >project/look <<END
echo "\$1 reads" \$(cat \$DATA/state \$MEMORY/state $PWD/beside $PWD/on-path/file 2>/dev/null) "and no more"
echo "\$1 finds" \$(cat $PWD/project/file 2>/dev/null) "in the project"
for file in \$MEMORY/state $PWD/beside $PWD/project/file $PWD/project/new $PWD/project/checks/helper_file; do
    (echo >>\$file) 2>/dev/null
done
echo >>\$DATA/state
END
cat >project/checks/parallel_driver_look <<'END'
#!/bin/sh
sleep 0.1
set -- test
. /look >$ANTITHESIS_OUTPUT_DIR/seen
read -r line <$ANTITHESIS_OUTPUT_DIR/seen
[ "$line" = "test reads image and no more" ]
END
chmod +x project/checks/parallel_driver_look
script='set -- node; . /look; echo >$ANTITHESIS_OUTPUT_DIR/note && own=${ANTITHESIS_OUTPUT_DIR%.*} && echo >$own/note &&
    echo provided: $(ls -A $own/..); echo >/tmp/started; exec sleep 1000'
script=${script//$'\n'/ }

cat >project/app.lua <<END
local env = { DATA = "$data", MEMORY = "$memory" }
local look = { type = "bind", source = "look", target = "/look", read_only = true }
return { doc = "a container", image = "app:1", tests = { "sleep", "0.1" }, settings = { state = "$data/state" },
  prepare = function(cluster)
    return { commands = { { "sh", "-c", "DATA=$data MEMORY=$memory; set -- prepare; . "
      .. cluster.here .. "/look >seen" } } }
  end,
  node = function() return { argv = { "sh", "-c", [[cat seen; $script]] }, env = env, mounts = { look } } end,
  ready = function(_, node) return process.run({ "ls", "/tmp/started" }, { node = node }) == 0 end,
  setup = function()
    print((select(2, process.run({ "sh", "-c", "set -- command; . /look" }, { node = 1, env = env }))))
  end }
END
jq -n --arg script "$script" --arg data "$data" --arg memory "$memory" --arg look "$PWD/project/look" '{
    name: "shop", "x-harrow": {services: {app: {tests: "./checks"}}}, services: {app: {
        image: "app:1", command: ["sh", "-c", ($script | gsub("\\$"; "$$"))],
        environment: {DATA: $data, MEMORY: $memory},
        healthcheck: {test: ["CMD-SHELL", "ls /tmp/started"], interval: "100ms"},
        volumes: [{type: "bind", source: $look, target: "/look", read_only: true}]}}}' >project/compose.json
echo 'return { time = 0.3, settle = 120 }' >s.lua
echo 'return { nodes = 1, time = 0.3, settle = 120 }' >one.lua

go() { # scenario, target
    rm -rf project/store
    run run "$1" --target "project/$2" --out project/store --seed 1 --no-report --world "$world"
    log=$(cat project/store/*/*/log 2>/dev/null || true)$'\n'$err
    expect_same "$world, $2: the user's files stay" \
        "$(cat "$data/state" "$memory/state" beside project/file project/checks/helper_file; echo .)" \
        "$(printf 'machine\n%.0s' 1 2 3 4 5; echo .)"
    expect "$world, $2: and none is added" [ ! -e project/new ]
}

for world in sim local; do
    go one.lua app.lua
    expect_status "$world: a target file in Lua runs" 0
    for who in prepare node command; do
        expect_says "$world: a $who has the image's /tmp" "$log" "$who reads image and no more"
        expect_says "$world: a $who reads cluster.here" "$log" "$who finds machine in the project"
    done
    expect_says "$world: a node writes to node.folder and its assertions" "$log" '^provided: '

    go s.lua compose.json
    expect_valid "$world: the test commands of a service run, and see no more than it does"
    expect_says "$world: a service has the image's /tmp" "$log" 'node reads image and no more'
    expect_says "$world: and not the directory of its Compose file" "$log" 'node finds in the project'
    expect_says "$world: nor the run's other files" "$log" \
        '^provided: (\.tests\.assertions )?(n1|data) (n1|data)\.assertions$'
done
finish
