#!/usr/bin/env bash
# Compose files as targets (docs/reference/applications.md). The JSON here has the form in which Compose prints it, and
# scripts stand in for Compose and for the programs that fetch images.
# Tier: check refusals
# Tier: ci dropped
# Tier: ci real-time runs
# shellcheck disable=SC2016
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
mkdir mocks
for tool in docker docker-compose podman skopeo; do install /dev/stdin mocks/$tool <<<$'#!/bin/sh\nexit 1'; done
export PATH=$PWD/mocks:$PATH XDG_CACHE_HOME=$PWD/cache HARROW_IMAGES=$PWD/app.tar
"$tree/docs/examples/make-image.sh" shop-app:latest app.tar --programs 'cat sleep getent id' --folder /srv --config '{
    "Entrypoint": ["sh", "-c"], "Cmd": ["echo default in $PWD; sleep 999"], "Env": ["KEPT=image"], "WorkingDir": "/srv",
    "Healthcheck": {"Test": ["CMD-SHELL", "test ! -e /unhealthy"], "Interval": 2000000000}}' >/dev/null
echo 'return { time = 1 }' >s.lua

refuses() { # what, a jq program that changes a correct file, patterns
    jq -n '{name: "shop", services: {a: {image: "shop-app"}, b: {image: "shop-app"}}} | '"$2" >c.json
    run run s.lua --target c.json
    expect_said "$1 is refused" 254 "${@:3}"
}

refusals() {
    refuses "all that needs the machine" '.services.a += {network_mode: "host", extra_hosts: ["h=host-gateway"]} |
        .services.b += {privileged: true, volumes: [{type: "bind", source: "/no/docker.sock", target: "/s"}]}' \
        'services.a.network_mode: ' 'services.a.extra_hosts: ' 'services.b.privileged: ' 'services.b.volumes: .*sockets'
    refuses "more than fits into one message" '.services = ([range(30) | {"s\(.)": {pid: "host"}}] | add)' \
        'services.s0.pid' 'services.s9.pid'
    refuses "an unknown key" '.services.a.deploy.replica = 2' "services.a.deploy.replica: .*did you mean 'replicas'"
    refuses "an unresolved file" '.services.a.command = "a b"' 'services.a.command: expected a list'
    refuses "other JSON" '[1]' 'c.json: expected keys with values'
    refuses "a shared volume" '.services[].volumes = [{type: "volume", source: "v", target: "/v"}]' '2 nodes \(a, b\)'
    refuses "a secret from a driver" '.secrets.s.driver = "vault"' 'secrets.s.driver: '
    refuses "a secret without a value" '.secrets.s.environment = "UNSET" | .services.a.secrets = [{source: "s"}]' \
        'services.a.secrets: .*UNSET, which is not set'
    refuses "a file with too many services" '.services = ([range(2000) | {"s\(.)": {}}] | add)' '2000 nodes together'
    echo "touch '$PWD/pulled'" >>mocks/skopeo && sed -i '/^exit/d' mocks/skopeo
    refuses "an image that must not be pulled" '.services.a = {image: "absent", pull_policy: "never"}' 'pull_policy'
    expect "and nothing pulls it" [ ! -e pulled ]
    echo 'exit 1' >>mocks/skopeo
    refuses "an alias with two meanings" '.services.a.networks.x.aliases = ["b"]' 'b would mean both a and b'
    refuses "an empty entry point alone" '.services.a.entrypoint = []' 'services.a.entrypoint: '
    refuses "a wrong time" '.services.a.healthcheck.timeout = "5x"' 'services.a.healthcheck.timeout: '
    refuses "waiting for no health check" '.services.a.healthcheck.disable = true |
        .services.b.depends_on.a.condition = "service_healthy"' 'services.b.depends_on: a cannot become healthy'
    refuses "an image that is not built" '.services.a = {build: {}}' 'run `docker compose -f c.json build a`.*shop-a'
    refuses "a misspelled x-harrow" '.["x-harow"] = {}' "did you mean 'x-harrow'"
    refuses "a misspelled field" '.["x-harrow"].recovry = 1' "c.json: .*did you mean 'recovery'"
    refuses "a field of no service" '.["x-harrow"].services.c = {}' 'there is no service c'
    refuses "one of a service" '.["x-harrow"].services.a.fault = false' "c.json: service a: .*did you mean 'faults'"

    jq -n '{services: {a: {image: "shop-app"}, b: {image: "shop-app", labels: {role: "leader", "a.b/c": ""}}}}' >c.json
    run draw "$tree/docs/examples/chaos/kill-leader.yaml" --target c.json
    expect_said "an experiment selects a service by its labels" 0 'service = "b"'
    refuses "a leader without a command" '.["x-harrow"].services.a.leader = {}' 'service a: .*command'
    jq -n '{a: {image: "shop-app"}, b: {image: "shop-app"}} | {services: ., "x-harrow": {services:
        map_values({leader: {command: ["true"]}})}}' >c.json
    run draw "$tree/docs/examples/chaos/kill-leader.yaml" --target c.json --set map=role=leader:leader
    expect_said "services with a command for the leader share that role" 0 'who = "leader"'

    printf 'services:\n  a:\n    x-harrow: { redy: 80 }\n' >c.yml
    { printf 'x-a: &a %0100000d\n' 0 && seq -f 'x-%g: *a' 200; } >huge.yml
    expect_refused "Compose gets no huge aliases" 'huge.yml:168: .*16 MiB' run s.lua --target huge.yml
    expect_refused "YAML needs Compose" 'needs `docker compose` or' run s.lua --target c.yml
    cat >mocks/docker-compose <<'END'
#!/bin/sh
case $* in
*version*) echo 2.29.0 ;;
*"-f c.yml config --format json --no-interpolate") echo "{\"services\": {\"a\": {$EXTENSION}}}" ;;
*"--profile=test -f c.yml config --format json") echo 'profile is on' >&2 && exit 1 ;;
*"-f c.yml config --format json") echo '{"services": {"a": {"image": "shop-app"}}}' ;;
*) echo 'yaml: line 3: wrong' >&2 && exit 1 ;;
esac
END
    EXTENSION='"x-harrow": {"redy": 80}' expect_refused "docker-compose passes on a service's x-harrow" \
        "c.yml: service a: .*did you mean 'ready'" run s.lua --target c.yml
    EXTENSION='"x-harrow": {"suite": true}, "profiles": ["test"]' expect_refused "a suite's profile is enabled" \
        'profile is on' run s.lua --target c.yml
    mv mocks/docker-compose mocks/docker
    EXTENSION='"x-harrow": {"tests": "$T"}' expect_refused "so does docker compose, but without variables" \
        'does not replace the variable' run s.lua --target c.yml
    cp c.yml bad.yaml
    expect_refused "Compose's error is shown" 'bad.yaml: .*line 3: wrong' run s.lua --target bad.yaml
}

# This Compose drops every x-harrow of c.yml, and only parses any other file.
dropped() {
    /usr/bin/python3 -c 'import yaml' 2>/dev/null || { skip "x-harrow: python3-yaml is not installed" && return; }
    cat >mocks/docker <<'END'
#!/bin/sh
case $* in *version | *"-f c.yml "*) exec echo '{"services": {"a": {"image": "shop-app"}}}' ;; esac
while [ "$1" != -f ]; do shift; done
exec /usr/bin/python3 -c 'import json, sys, yaml; print(json.dumps(yaml.safe_load(sys.stdin)))' <"$2"
END
    echo 'error("stop here")' >stop.lua
    load() { printf '%s\n' "$@" >c.yml && run run stop.lua --target c.yml; }
    mkdir sub
    printf -- '---\r\ninclude:\r\n- path: ["t wo.yml"]\r\n' >sub/one.yml
    echo '{ x-harrow: { tests: [id] } }' >'sub/t wo.yml'

    load 'services: { a: { x-harrow: { ready: 80 } } }'
    expect_says "a lost x-harrow is noticed" "$err" 'has not passed it on'
    load 'x-files: &files [sub/one.yml]' 'include: *files' '...' '--- { services: {} }'
    expect_says "so is that of an included file" "$err" 'ignores the x-harrow at the top of the included t wo.yml'
    load 'include: ["$FILE"]'
    expect_says "a file that harrow cannot read is named" "$err" 'cannot check .* of \$FILE'
    load '# include: [sub/one.yml]' 'services:' '  a:' '    command: |' '      x-harrow: text'
    expect_same "comments and strings change nothing" "stop here" "$(grep -oE 'x-harrow|stop here' <<<"$err")"
}

runs() {
    as_ordinary_user compose || return 0
    can compose 'local|programs' || return 0
    mkdir src
    echo password >secret
    cat >src/start <<'END'
echo "$(cat /etc/hostname) as $(id -u) in $PWD with $1, $TEXT, $KEPT and $(cat /run/secrets/key)"
for name in my.db store linked box shop-app-2 extra; do getent hosts $name >/dev/null && printf '%s ' $name; done
getent hosts store
echo changed >/src/new && echo >/data/file && echo >/scratch/file && echo wrote
exec sleep 999
END
    chmod a+w src
    cat >c.json <<'END'
{"name": "shop", "secrets": {"key": {"file": "secret"}}, "volumes": {"data": {}}, "x-other": 1, "services": {
  "my.db": {"image": "shop-app", "command": null, "entrypoint": null, "container_name": "box", "privileged": false,
    "networks": {"default": {"aliases": ["store"], "ipv4_address": "172.20.0.5"}}, "dns": ["1.1.1.1"]},
  "job": {"image": "shop-app", "command": ["echo job as $$(id -u)"], "user": "1234",
    "depends_on": {"my.db": {"condition": "service_healthy"}}},
  "idle": {"image": "shop-app", "command": ["cat; echo ended"], "tty": true,
    "volumes": [{"type": "bind", "source": "src/start", "target": "/start", "read_only": true}]},
  "unused": {"image": "missing", "scale": 0},
  "app": {"build": {}, "entrypoint": ["sh", "/src/start"], "command": ["$$x"], "deploy": {"replicas": 2},
    "environment": {"TEXT": "\"]]\\ $$$$", "KEPT": null}, "working_dir": "/src", "restart": "unless-stopped",
    "healthcheck": {"test": ["CMD", "cat", "/scratch/file"], "interval": "1m30s"}, "dns": ["1.1.1.1"],
    "depends_on": {"job": {"condition": "service_completed_successfully"},
      "absent": {"condition": "service_started", "required": false}},
    "networks": {"default": null}, "links": ["my.db:linked"], "extra_hosts": ["extra=10.1.1.1"],
    "secrets": [{"source": "key"}], "tmpfs": ["/scratch"],
    "volumes": [{"type": "bind", "source": "src", "target": "/src"}, {"type": "volume", "target": "/data"}]}}}
END
    for world in local sim; do
        rm -rf store
        run run s.lua --target c.json --world "$world" --seed 1 --no-report --json
        expect_same "$world: ignored keys are said once" \
            "$(grep -c 'warning: harrow ignores dns (app, my.db), the terminal of tty (idle)$' err.txt)" 1
        expect_says "$world: and are in the result" "$(jq -r '.notes[].text' out.txt)" 'ignores dns'
        expect_says "$world: nested folders get a warning" "$err" 'app, idle do not see .* changes to .*/src/start'
        capture cat store/s-*/{my_db,job,app-2}/log
        expect_said "$world: each service runs as the file says" 0 '^default in /srv$' '^job as 1234$' '^wrote$' \
            '^app-2 as 0 in /src with \$x, "]]\\ \$\$, image and \*{8}$' \
            '^my.db store linked box shop-app-2 extra 172.20.0.5 '
        expect_none "$world: tty keeps stdin open" "$(grep '^ended' store/s-*/idle/log || true)"
        expect "$world: the user's folder is unchanged" [ ! -e src/new ]
    done
    rm c.json
    run replay last
    expect_says "a run replays without its Compose file" "$out" 'the same as in the stored run'
    refuses "a node that fails the image's own health check" '.["x-harrow"].start_limit = 2 |
        .services.a.tmpfs = ["/unhealthy"]' 'health check exited with status 1'
}

# What a team's file uses beside the basics. The suite passes only if all of it works.
runs_as_under_docker() {
    can compose 'local|programs' || return 0
    cat >c.json <<'END'
{"name": "shop", "secrets": {"token": {"environment": "TOKEN"}}, "configs": {"motd": {"content": "costs 5$$\n"}},
 "volumes": {"assets": {}}, "x-harrow": {"services": {"tests": {"suite": true}, "web": {"command": ["sleep", "999"]}}},
 "services": {
  "build": {"image": "shop-app", "command": ["echo built >/assets/index"],
    "volumes": [{"type": "volume", "source": "assets", "target": "/assets"}]},
  "web": {"image": "shop-app", "command": ["exit 1"], "pull_policy": "never", "stop_grace_period": "1m"},
  "tests": {"image": "shop-app", "user": "1234", "group_add": ["4321"],
    "command": ["echo $$(cat /run/secrets/token /etc/motd /public/index) in $$(id -G); cat /etc/resolv.conf"],
    "secrets": [{"source": "token"}], "configs": [{"source": "motd", "target": "/etc/motd"}],
    "volumes": [{"type": "volume", "source": "assets", "target": "/public", "read_only": true}],
    "depends_on": {"build": {"condition": "service_completed_successfully"}, "web": {"condition": "service_started"}}}}}
END
    for world in local sim; do
        rm -rf store
        TOKEN='s3 ' run run s.lua --target c.json --world "$world" --seed 1 --no-report
        expect_valid "$world: a service is the suite, and x-harrow replaces a command"
        expect_none "$world: no key is ignored" "$(grep 'ignores' out.txt err.txt || true)"
        expect_says "$world: inline files, a job's volume and groups arrive" "$(cat store/s-*/tests.log)" \
            '^s3 costs 5\$ built in 0 4321$'
        expect "$world: the resolver is Docker's" grep -qx 'nameserver 127.0.0.11' store/s-*/tests.log
    done
    TOKEN=s run hunt --target c.json --seeds 1 --no-report
    expect_said "a hunt does not measure stock images" 0 'no code coverage of stock images'
}

# The entry point copies the scripts on its first start, and then serves.
caches_first_start() {
    can compose 'local|programs' || return 0
    mkdir scripts
    echo one >scripts/1
    cat >entry <<'END'
[ -e /data/rows ] || { echo initializes; sleep 1; cat /docker-entrypoint-initdb.d/* >/data/rows; }
echo has $(cat /data/rows)
exec perl -e '$SIG{TERM} = sub { exit $ENV{STATUS} };
    socket(S, 2, 1, 0); bind(S, pack "Snx12", 2, 80); listen(S, 1); sleep'
END
    "$tree/docs/examples/make-image.sh" db:1 db.tar --programs 'cat sleep perl' --copy entry:/entry \
        --folder /docker-entrypoint-initdb.d --config '{"Cmd": ["sh", "/entry"], "Volumes": {"/data": {}}}' >/dev/null
    starts() { # what, a jq program that changes the service, its log
        jq -n '{services: {db: ({image: "db:1", environment: {STATUS: "0"},
            volumes: [{type: "bind", source: "scripts", target: "/docker-entrypoint-initdb.d", read_only: true}]} |
            '"$2"')}}' >c.json
        rm -rf store
        echo 'return { time = 2 }' >s.lua
        HARROW_IMAGES=$PWD/db.tar run run s.lua --target c.json --seed 1 --no-report
        expect_same "$1" "$status $(paste -sd ' ' store/s-*/db/log)" "0 $3"
    }
    starts "a database initializes before the run" . 'has one'
    expect_says "and the result says so" "$out" '^note +db began with the cached disk'
    echo two >scripts/2
    starts "and again for a new script" . 'has one two'
    starts "but in the run if it does not stop cleanly" '.environment.STATUS = "1"' 'initializes has one two'
    expect_none "then there is no such note" "$(grep 'cached disk' out.txt || true)"
    starts "or if the file says so" '.["x-harrow"].cache_init = false' 'initializes has one two'
}

case ${1:-} in
runs) runs && runs_as_under_docker && caches_first_start ;;
dropped) dropped ;;
*) refusals ;;
esac
finish
