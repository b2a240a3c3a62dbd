#!/usr/bin/env bash
# The results of a failing suite have no secret, and still replay (docs/reference/runs.md). The programs send their
# passwords over the network, so a replay with a wrong value has another hash. tests/targets/kubernetes/secrets.sh has
# the masking of output, and tests/base/test_secret_references.c the forms of references.
# Tier: ci kubernetes
# Tier: ci compose
# Tier: ci scenario
# Tier: ci target_file
# Tier: ci real-time disks
# shellcheck disable=SC2016,SC2317
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
# shellcheck source=tests/targets/kubernetes/manifests.bash
. "$tree/tests/targets/kubernetes/manifests.bash"
world=$([ "$1" = disks ] && echo local || echo sim)
can "secrets in the world $world" "$([ "$world" = sim ] && echo programs || echo local)" || finish
echo 'return { time = 1 }' >s.lua
mkdir results

# Every planted value begins with quince. The others are its base64 at each alignment, and its hex.
traces='quince|cXVpbmNl|F1aW5jZ|xdWluY2|7175696e6365'

# grep also reads the free pages of a database, and its log.
files_with_secrets() {
    local file
    while read -r file; do
        ! gzip -cdf "$file" | grep -aE "$traces" >/dev/null || echo "$file"
    done < <(find results -type f)
}

keep() { run "$@" && cat out.txt err.txt >>results/terminal; }

failing_suite() { # the scenario and the target. Sets `stored`
    keep test "$1" --target "$2" --seed 1 --out results --junit results/junit.xml --summary results/summary.md
    expect_status "the suite fails" 1
    stored=$(dirname results/*/run.db)
}

expect_same_replay() { # what
    keep replay "$stored"
    expect_said "$1" 1 'the same as in the stored run'
}

# Prints its passwords, stores them, sends them to itself, and breaks an assertion.
script='echo "SAW $ALL"; echo "$ALL" >/data/copy; httpd; wget -qO- "http://$(hostname)/?$SENT"; sleep 0.3
printf "{\"antithesis_assert\": {\"assert_type\": \"always\", \"hit\": true, \"condition\": false,
  \"message\": \"log in with %s\"}}" "$SENT" | busybox tr -d "\n" >>$ANTITHESIS_OUTPUT_DIR/sdk.jsonl
echo >>$ANTITHESIS_OUTPUT_DIR/sdk.jsonl; exec sleep 999'

manifest() { # the password
    cat <<END
{ apiVersion: v1, kind: Secret, metadata: { name: db }, data: { password: $(echo -n "$1" | base64) },
  stringData: { config: "host: db\r\n\tkey: \"quince\\\\two\"\r\n" } }
---
{ apiVersion: v1, kind: Secret, metadata: { name: unused }, stringData: { token: quince-three } }
---
{ apiVersion: v1, kind: ConfigMap, metadata: { name: copies },
  data: { BASIC: $(echo -n "shop:$1" | base64), OLD: quince-three } }
---
apiVersion: v1
kind: Pod
metadata: { name: web, annotations: { last-applied: '{"token": "quince-three"}' } }
spec:
  terminationGracePeriodSeconds: 1
  volumes: [{ name: file, secret: { secretName: db } }, { name: data, emptyDir: {} },
    { name: memory, emptyDir: { medium: Memory } }]
  containers:
    - name: web
      image: app
      envFrom: [configMapRef: { name: copies }]
      env:
        - { name: SENT, valueFrom: { secretKeyRef: { name: db, key: password } } }
        - { name: API_TOKEN, value: quince-four }
        - { name: ALL, value: "\$(SENT) \$(BASIC) \$(OLD) \$(API_TOKEN)" }
      volumeMounts: [{ name: file, mountPath: /etc/app }, { name: data, mountPath: /data },
        { name: memory, mountPath: /memory }]
      args: [$(jq -n --arg script "cat /etc/app/config; echo \$ALL >/memory/copy; $script" '$script')]
END
}

kubernetes() {
    manifest quince-one >m.yaml
    failing_suite s.lua m.yaml
    expect_same_replay "the run replays"
    expect_none "and no secret has changed" "$(grep note: err.txt || true)"
    keep check "$stored"
    expect_status "its checks can be repeated" 1
    keep report "$stored"
    expect_none "no file of the results has a secret" "$(files_with_secrets)"
    expect_refused "a run's copy is no target by itself" 'reference to the secret' run s.lua -t "$stored/target.lua"

    manifest quince-one | sed 's/sleep 0.3/sleep 0.4/' >m.yaml
    expect_same_replay "a replay takes only the secrets from the manifests"
    manifest quince-new >m.yaml
    run replay "$stored"
    expect_said "a changed secret is named" 1 'secret db/password has changed' 'because a secret has changed'
    cp "$stored/secrets.json" first.json
    XDG_CACHE_HOME=$PWD/elsewhere run replay "$stored"
    expect_said "another machine cannot compare the digests" 1 'only the machine that stored the run'
    manifest quince-one >m.yaml
    XDG_CACHE_HOME=$PWD/elsewhere expect_same_replay "but it replays the run"
    XDG_CACHE_HOME=$PWD/elsewhere run run s.lua --target m.yaml --seed 1 --out other --no-report
    expect_none "and its digests of the same secrets are others" \
        "$(jq -r '.secrets[]' first.json other/*/secrets.json | sort | uniq -d)"

    manifest quince-one | sed 's/name: unused/name: renamed/' >m.yaml
    expect_refused "a missing secret is named" 'secret unused/token is missing' replay "$stored"
    rm m.yaml
    expect_refused "so are missing manifests" 'secret .* is missing.*m.yaml' shrink "$stored"
}

compose() {
    echo quince-one >key
    jq -n --arg script "cat /run/secrets/*; ${script//$/\$\$}" '{name: "shop",
        secrets: {key: {file: "key"}, token: {environment: "TOKEN"}},
        services: {app: {image: "app", secrets: [{source: "key"}, {source: "token"}], command: [$script],
            volumes: [{type: "volume", target: "/data"}],
            environment: {DB_PASSWORD: "quince-three", SENT: "quince-three", api_key: "quince-four",
                DATABASE_URL: "postgres://shop:quince%40five@db/shop", DSN: "host=db password=quince-six",
                ALL: "quince-three quince-four quince@five quince-six postgres shop-owner 30000",
                POSTGRES_PASSWORD: "postgres", PIN_KEY: "123", DB_USER: "shop-owner", OWNER_PASS: "shop-owner",
                TLS_KEY: "/certs/server.key", TOKEN_TTL: "30000", MONKEY: "30000"}}}}' >c.json
    export TOKEN=quince-two
    failing_suite s.lua c.json
    expect_said "a warning names what is not masked" 1 \
        'does not mask .*: app/OWNER_PASS, app/PIN_KEY, app/POSTGRES_PASSWORD, app/TLS_KEY$'
    expect "the log has the other values" grep -qE 'SAW( \*+){4} postgres shop-owner 30000' "$stored/app/log"
    expect_same_replay "the run replays"
    expect_none "and no file has changed" "$(grep changed err.txt || true)"
    keep test s.lua --target c.json --seeds 1..2 --shard 1/2 --out results/shard
    expect_none "no file of the results has a secret" "$(files_with_secrets)"

    echo quince-new >key
    run replay "$stored"
    expect_said "a changed file is named" 1 'secret key has changed'
    TOKEN=quince-old run test s.lua --target c.json --seeds 1..2 --shard 1/2 --out other
    expect "no hash of a shard depends on a secret" \
        [ "$(cat {other,results/shard}/*/shard.jsonl |
            jq -r '.inputs // empty' | uniq -c | xargs | cut -c1)" = 2 ]
    expect "nor does a hash of a file" cmp other/*/*/program.txt "$stored/program.txt"
    unset TOKEN
    expect_refused "a missing variable is named" 'is missing.*TOKEN' replay "$stored"
}

# A Lua target file, and a scenario that writes its secret to a store that loses it.
scenario() {
    cat >t.lua <<'END'
local password = 'quince-"one'
return {
  doc = "returns old values", secrets = { password = password, other = "quince-two", port = "54321" },
  node = function() return { argv = { "sleep", "999" } } end,
  ready = function() return true end, open = function() return {} end,
  operations = { read = function() return ok(password) end, write = function() return ok() end,
    record = function() return ok() end },
}
END
    cat >ops.lua <<'END'
return { doc = "writes quince-two", nodes = 1, time = 1, min_ops = 1, checks = { linearizable() },
  workload = generator { clients = 1, { { f = "write", key = "k", value = 'quince-"one' },
    { f = "write", key = "k", value = param("value", "quince-two") }, { f = "read", key = "k" } } } }
END
    failing_suite ops.lua ./t.lua
    expect_same_replay "the run replays"
    keep check "$stored"
    expect_status "its history is still invalid" 1
    keep shrink "$stored" --runs 10 --write results/regression.lua
    keep run "$stored/shrunk.lua" --out results
    expect_status "the shrunk scenario fails" 1
    keep run results/regression.lua --out results
    expect_status "and so does the regression test" 1

    cat >record.lua <<'END'
return { nodes = 1, time = 1, min_ops = 1,
  workload = generator { clients = 1, { { f = "record", key = "k", value = { port = 54321, key = "quince-two" } } } },
  checks = { check("exact", function(history) return history:op(1).argument.key == "quince-two" end) } }
END
    keep run record.lua --target ./t.lua --out results
    expect_status "a check of the scenario gets the value itself" 0
    capture jq . results/record-*/history.jsonl
    expect_status "and the stored JSON is valid" 0
    keep test ops.lua --target ./t.lua --seed 1 --set value=quince-two --out results --junit results/refused.xml
    expect_status "a secret in --set is refused" 254
    sed 's/^  doc = /  settings = { key = "none" },&/' t.lua >setting.lua
    keep test ops.lua --target ./setting.lua:key=quince-two --seed 1 --out results --junit results/refused-too.xml
    expect_status "and so is one in a setting of the target" 254
    keep compare ops.lua --targets ./t.lua --seeds 1 --out results/compared
    expect_none "no file of the results has a secret" "$(files_with_secrets)"
}

disks() {
    manifest quince-one >m.yaml
    keep run s.lua --target m.yaml --world local --seed 1 --out results --json
    expect "the result says how to get the disks" \
        [ "$(jq '.notes | any(.id == "target/secret-disks")' out.txt)" = true ]
    expect_none "no file of the results has a secret" "$(files_with_secrets)"
    manifest quince-one | sed 's/httpd;/exit 3;/; s/^spec:/&\n  restartPolicy: Never/; s/^      image: app/&\
      readinessProbe: { tcpSocket: { port: 80 } }/' >start.yaml
    keep run s.lua --target start.yaml --world local --seed 1 --out results
    expect_says "so does a run that fails to start" "$out$err" 'run again with --keep-disks'
    expect_none "and it leaves no secret either" "$(files_with_secrets)"
    run run s.lua --target m.yaml --world local --seed 1 --out asked --keep-disks
    expect "--keep-disks keeps them" grep -rq quince-one asked/*/web/d*/volumes

    can "disks of a replay" programs || return 0
    run run s.lua --target m.yaml --seed 1 --out replayed
    run replay last --out replayed --keep-disks
    expect "a replay saves them on request" grep -rq quince-one replayed/*/web/disk
    keep run s.lua --target start.yaml --seed 1 --out results
    keep replay last --out results
    expect_none "the replay of a failed start saves none" "$(files_with_secrets)"
    run run s.lua --target start.yaml --seed 1 --out replayed-start
    run replay last --out replayed-start --keep-disks
    expect "unless it is asked to" grep -rq quince-one replayed-start/*/web/disk
}

target_file() {
    echo 'return { doc = "an application", tests = false, services = { web = { ready = function() return true end,
      env = { DB_PASSWORD = "quince-one" },
      command = { "sh", "-c", "sleep 0.5; echo $DB_PASSWORD; exit 1" } } } }' >t.lua
    failing_suite s.lua ./t.lua
    expect_same_replay "the run replays"
    expect_none "no file of the results has the variable of a service" "$(files_with_secrets)"
}

"$1"
finish
