#!/usr/bin/env bash
# A pod has init containers, keeps its volumes when its container restarts, and keeps only its claims when it is deleted
# (docs/reference/kubernetes.md#pods).
# Tier: ci real-time
# shellcheck disable=SC2016
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"
can pods 'local|programs' || finish
# shellcheck source=tests/harness/worlds/cluster/pods.bash
. "$tree/tests/harness/worlds/cluster/pods.bash"

write_target 'pod = { readiness = { http = health, interval = 0.1, timeout = 60 },
    pre_stop = { command = { "sh", "-c", "echo >/data/stopped" } } }' \
    'sh("echo main $(cat /image-name /text) $PWD $IP: $(ls /cache) / $(ls /data) / $(ls /image-volume; ls /layer 2>&-)"
      .. "; echo >/cache/old; echo >/data/old; echo >/image-volume/old; echo >/layer" .. serve, {
    env = { IP = node.address },
    mounts = { cache, data, { type = "text", target = "/text", content = "second" } },
    init = {
      sh("echo init $(cat /image-name /text) as $(id -u): $(ls /c); echo >/c/init", { name = "a", image = "tools.tar",
        user = 7, mounts = { { type = "text", target = "/text", content = "first" },
          { type = "volume", source = "cache", target = "/c", ephemeral = true }, data } }),
      sh("echo part $(ls /part) $(ls /data/a/b); echo >/part/file", { name = "b", image = "app.tar",
        mounts = { data, { type = "volume", source = "data", target = "/part", subpath = "a/b" } } }) } })'
steps='function(cluster)
  for _, step in ipairs { { "kill" }, { "kill", true }, { "terminate", true } } do
    cluster[step[1]](cluster, 1, { delete = step[2] })
    cluster:start_node(1)
    repeat sleep(0.05) until cluster:status(1).up
  end
end, name_faults = true'
init='init tools first as 7:\|part'
for world in sim local; do
    time=$([ $world = sim ] && echo 5 || echo 4)
    go "$time" "$steps" --world $world
    [[ $world = sim || $log = *stopped* ]] || go 60 "$steps" --world $world # a slow machine needs a longer run
    expect_valid "$world: a run with pods is valid"
    expect_says "$world: init containers run first, in their own images, and volumes start empty" "$log" \
        "^$init\|main app second /usr 10.77.0.1: init / a /\|"
    expect_says "$world: a container restarts with its volumes and address, but a new layer" "$log" \
        '/ a /\|main app second /usr 10.77.0.1: init old / a old /\|'
    expect_says "$world: a forced deletion skips pre_stop, and keeps only the claim" "$log" \
        "old /\|$init file file\|main app second /usr 10.77.0.101: init / a old /\|"
    expect_says "$world: a graceful deletion runs pre_stop" "$log" \
        "signal at [0-9]+\|$init file file\|main app second /usr 10.77.0.102: init / a old stopped /\|$"
    if [ $world = sim ]; then
        run replay last
        expect_said "and the run replays" 0 'same'
    fi
done
world=

write_target 'pod = {}, start_limit = 20' 'sh("echo main" .. serve, { init = {
    sh("date +%s; echo >>/cache/tries; [ $(cat /cache/tries | busybox wc -l) = 3 ]",
      { name = "third", image = "tools.tar", mounts = { cache } }) } })'
go 1 nil
expect_says "an init container is tried until it succeeds" "$status $log" '^0 ([0-9]+\|){3}main\|$'
write_target 'pod = {}' \
    'sh(serve, { init = { sh("echo no table; exit 3", { name = "migrate", image = "tools.tar" }) } })'
go 1 nil
expect_run "a start names the init container that keeps failing" 254 'init container migrate.* status 3.*no table'
write_target 'pod = {}' 'sh(serve, { init = { sh("sleep 9999", { name = "wait", image = "tools.tar" }) } })'
go 1 nil
expect_run "or that never ends" 254 'its init container wait has not completed'

write_target 'pod = {}' 'sh("echo web" .. serve)' 'job = { image = "app.tar", pod = {}, once = true, restart = "no",
  node = function() return sh("echo job", { init = { sh("echo init", { name = "a", image = "tools.tar" }) } }) end },
  check = { image = "app.tar", pod = { liveness = { tcp = 9, interval = 0.1 } }, suite = true, after = "web",
    command = { "sh", "-c", "cat /cache/file && wget -q -O- web-0/health" },
    node = function() return { mounts = { cache },
      init = { sh("echo >/cache/file", { name = "a", image = "tools.tar", mounts = { cache } }) } } end }'
sed -i 's/tests = false, //' app.lua
go 2 nil
expect_says "a job and a suite can be pods" "$status $(cat store/*/job/log | tr '\n' ' ')" '^0 init job $'

refused() { # what, fields, the result of node(), pattern
    write_target "$2" "$3"
    go 1 nil
    expect_run "$1 is refused" 254 "$4"
}
refused "a probe without an action" 'pod = { liveness = { delay = 1 } }' '{}' 'exactly one of command, http and tcp'
refused "a probe that sleeps" 'pod = { liveness = { sleep = 1 } }' '{}' "sleep"
refused "an init container outside a pod" '' 'sh("", { init = { { name = "a", image = "app.tar" } } })' 'field `pod`'
volume='{ type = "volume", source = "data", target = "/part", subpath ='
refused "a subpath with .." 'pod = {}' "sh('', { mounts = { $volume 'a/../..' } } })" 'must be a relative path'
refused "a subpath through a link" 'pod = {}' "sh('', { mounts = { $volume 'link/a' } },
    init = { sh('mkdir /data/to; ln -s to /data/link', { name = 'a', image = 'app.tar', mounts = { data } }) } })" \
    'has a symbolic link'
finish
