#!/usr/bin/env bash
# Secrets stay secret (docs/reference/runs.md). Programs print planted values in many ways, and the test searches
# all that harrow writes. tests/base/test_secrets.c has the escapes.
# Tier: ci planted sim
# Tier: ci real-time planted local
# Tier: ci target_file sim
# Tier: nightly real-time target_file local
# Tier: nightly searches sim
# shellcheck disable=SC2016,SC2317
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
# shellcheck source=tests/targets/kubernetes/manifests.bash
. "$tree/tests/targets/kubernetes/manifests.bash"
world=$2
can "secrets in the world $world" "$([ "$world" = sim ] && echo programs || echo local)" || finish
echo 'return { time = 2 }' >s.lua
mkdir written

# The halves of quince&Zebra77 and mangoYak55, the first in hex, and in base64 at each alignment.
traces='quinc|Zebra|mango|Yak55|7175696e6365|cXVpbmNl|F1aW5jZ|xdWluY2'

keep() { run "$@" && cat out.txt err.txt >>written/terminal; }

# grep also reads a database's free pages and its log.
expect_no_leak() {
    local file found=
    while read -r file; do
        ! gzip -cdf "$file" | grep -aE "$traces" >/dev/null || found+=$file$'\n'
    done < <(find store written -type f)
    if [ -z "$found" ]; then
        ok "$world: no file has a value"
    else
        not_ok "$world: no file has a value" "$found$(grep -raoE ".{0,40}($traces).{0,20}" store written)"
    fi
}

manifest() { # the end of the pod's script, and further objects
    cat <<'END'
apiVersion: v1
kind: Secret
metadata: { name: db }
stringData: { PASS: quince&Zebra77, PIN: "1", NAME: admin }
---
apiVersion: v1
kind: Secret
metadata: { name: file }
stringData: { app.env: "OWNER=shopkeeper\nTOKEN=mangoYak55\n" }
---
apiVersion: v1
kind: Pod
metadata: { name: web, labels: { app: web } }
spec:
  terminationGracePeriodSeconds: 1
  volumes: [{ name: file, secret: { secretName: file } }]
  containers:
    - name: web
      image: app
      envFrom: [secretRef: { name: db }]
      readinessProbe: { tcpSocket: { port: 80 }, periodSeconds: 1, timeoutSeconds: 60 }
      volumeMounts: [{ name: file, mountPath: /etc/app }]
      args:
        - |
          set -x; . /etc/app/app.env; : "-p$PASS"; set +x
          echo "JSON x${PASS%&*}\\u0026${PASS#*&}x URL ${PASS%&*}%26${PASS#*&} XML ${PASS%&*}&amp;${PASS#*&} $TOKEN"
          for user in a ab abc; do printf %s "$user:$PASS" | busybox base64; done
          printf %s "$PASS" | busybox xxd -p
          printf 'SPLIT %s' "${PASS%&*}"; sleep 0.1; echo "&${PASS#*&} END"
          printf '%1990s%s\n' . "$PASS"
          broken() {
            printf '{"antithesis_assert": {"assert_type": "always", "hit": true, "condition": false, '
            printf '"message": "log in as %s", "location": {"file": "%s", "function": "%s"}, ' "$PASS" "$TOKEN" "$TOKEN"
            printf '"details": {"url": "db://%s@db%162s%s"}}}\n' "$PASS" . "$PASS"
          }
END
    printf '          %s\n%s\n' "$1" "${2:-}"
}

hook() { # its script
    cat <<END
---
apiVersion: v1
kind: Pod
metadata: { name: check, annotations: { helm.sh/hook: test } }
spec:
  restartPolicy: Never
  containers:
    - name: check
      image: app
      envFrom: [secretRef: { name: db }]
      args:
        - |
          $1
---
{ apiVersion: v1, kind: Service, metadata: { name: web }, spec: { selector: { app: web }, ports: [port: 80] } }
END
}

asserts='broken >>$ANTITHESIS_OUTPUT_DIR/sdk.jsonl; exec httpd -f'

planted() {
    manifest "$asserts" "$(hook 'wget -O- "http://web/?$PASS"; echo "SAW $PASS"')" >m.yaml
    keep test s.lua --target m.yaml --world "$world" --seed 1 --out store --junit written/junit.xml \
        --summary written/summary.md
    expect_says "$world: JUnit has the masked assertion" "$(<written/junit.xml)" 'log in as \*{14}'
    rm -r store/*/ && mv store written/suite
    keep run s.lua --target m.yaml --world "$world" --seed 1 --pcap --verbose
    expect_said "$world: the result has the masked assertion, and says what is not masked" 1 'db://\*{14}@db' \
        'does not mask .*: db/PIN$' 'only as whole words: db/NAME$'
    capture cat store/*/web/log store/*/tests.log
    expect_said "$world: the logs are masked" 0 '^\+ \*{16}$' '^SPLIT \*{14} END$' '^SAW \*{14}$' '^\*{28}$' \
        '^JSON x\*{19}x URL \*{16} XML \*{18} \*{10}$'
    expect "$world: so are the packets" grep -aqE 'GET /\?\*{14} ' store/*/web.pcap
    keep report last --verbose
    keep check last --json
    if [ "$world" = sim ]; then
        keep replay last
        expect_said "the run replays" 1 'the same as in the stored run'
    fi

    manifest 'printf "no $PASS for qu"; exit 3' '  restartPolicy: Never' >start.yaml
    keep run s.lua --target start.yaml --world "$world" --seed 1
    expect_says "$world: a failed start quotes its last words to their end" "$out$err" 'no \*{14} for qu'

    echo 'quince&Zebra77' >key
    cat >c.json <<'END'
{"name": "shop", "secrets": {"key": {"file": "key"}, "token": {"environment": "TOKEN"}, "own": {"content": "Yak55-b"}},
 "services": {"app": {"image": "app", "secrets": [{"source": "key"}, {"source": "token"}, {"source": "own"}],
   "command": ["cd /run/secrets; echo SAW x$$(cat key)x $$(cat token) $$(cat own); exec sleep 999"]}}}
END
    TOKEN=mangoYak55 keep run s.lua --target c.json --world "$world" --seed 1
    expect "$world: Compose's secrets are masked" grep -qE '^SAW x\*{14}x \*{10} \*{7}$' store/*/app/log
    expect_none "$world: a Compose secret's file is not copied" "$(grep -rl quince "$(dirname store/*/app)" || true)"
    expect_no_leak
}

# What a target file's functions pass on, and that masking changes no verdict.
target_file() {
    cat >t.lua <<'END'
local secret, value = "quince&Zebra77", nil
local function leaky(fields)
  for key, default in pairs {
    doc = "leaks", secrets = { secret },
    node = function() return { argv = { "sh", "-c", 'echo "denied $0"; exec sleep 999', secret } } end,
    ready = function() return true end,
    open = function(cluster) return cluster end,
    operations = {
      read = function() return ok(value) end,
      write = function(_, _, new) value = new return ok(new) end,
      show = function() return ok { [secret] = { "a" .. secret, 0.5 } } end,
      name = function()
        return ok(select(2, process.run { "echo", secret }) == secret .. "\n" and secret or "changed")
      end,
      refuse = function() print(secret) return fail("no " .. secret) end,
      raise = function() error(("."):rep(1000) .. secret, 0) end,
      child = function()
        local child = process.start { "sh", "-c", 'printf $0 >&2; sleep 0.05; echo "$1" >&2; echo', secret:sub(1, 6),
          secret:sub(7) }
        return ok(child:receive())
      end,
    },
  } do fields[key] = fields[key] or default end
  return fields
end
END
    variant() { echo "return leaky { $2 }" | cat t.lua - >"$1.lua"; }
    operations() { # a list in Lua, and checks
        echo "return { nodes = 1, time = 1, min_ops = 1, workload = generator { clients = 1, $1 },
            checks = { ${2:-} } }" >ops.lua
        keep run ops.lua --target ./plain.lua --world "$world" --seed 1
    }
    variant plain ''
    operations '{ { f = "show" }, { f = "name" }, { f = "refuse" }, { f = "raise" }, { f = "child" } }'
    capture cat store/*/history.jsonl store/*/client1.log
    expect_said "$world: results, errors and clients' logs are masked" 0 '\{"\*{14}":\["a\*{14}",0.5\]\}' \
        '"value": ?"\*{14}"' 'no \*{14}' '^\*{14}$'

    variant wrong 'secrets = { {} }'
    expect_refused "an item without a value is refused" 'secrets: each item must be' run s.lua --target ./wrong.lua

    variant pattern 'logs = { failures = { "denied %l+&Z" } }'
    keep run ops.lua --target ./pattern.lua --world "$world" --seed 1
    expect_said "$world: a pattern matches the line as it was printed" 1 'denied \*{14}'

    cat >suite <<'END'
#!/bin/sh
[ -e /tmp/ran ] || { : >/tmp/ran; exit 0; }
echo '<testsuite><testcase name="as quince&amp;Zebra77"><failure message="refused quince&amp;Zebra77 today"/>
    </testcase></testsuite>' >"$ANTITHESIS_OUTPUT_DIR/report.xml"
rm /tmp/ran
sleep 0.3
exit 1
END
    chmod +x suite
    echo 'return { nodes = 1, time = 1, workload = tests {},
        nemesis = function(c) c:during(process.pause(1), 0.9) end }' >suite.lua
    variant allowed 'tests = { "'"$PWD"'/suite" }, allowed_failures = { "refused " .. secret }'
    keep run suite.lua --target ./allowed.lua --world "$world" --seed 1 --json
    expect_says "$world: allowed_failures may have a secret" \
        "$(jq -c '.. | objects | select(.allowed == true)' out.txt)" '"as \*{14}".*refused \*{14} today'

    operations '{ { f = "write", key = "k", value = "quince&Zebra77" }, { f = "read", key = "k" } }' \
        'linearizable()'
    expect_said "$world: a scenario reads the secret that it has written" "$status" 'linearizable +valid' \
        'an operation sent a secret'
    expect_no_leak
}

searches() {
    manifest "sleep 1; $asserts" >m.yaml
    keep hunt --target m.yaml --seeds 1 -j 1 --write written/regression.lua
    expect_said "a hunt finds the assertion" 1 'log in as \*{14}'
    expect "and writes a regression test" [ -s written/regression.lua ]
    keep explain last --verbose

    manifest 'exec httpd -f' '      livenessProbe: # harrow quotes the last 200 bytes
        exec: { command: [sh, -c, "printf $PASS%192s .; exit 1"] }
        periodSeconds: 2
        failureThreshold: 1' >probe.yaml
    keep run s.lua --target probe.yaml --world "$world" --seed 1
    expect "$world: a probe's output is masked before it is cut" grep -qE 'status 1: \*{8} ' store/*/report.html

    keep index
    expect_no_leak
}

"$1"
finish
