#!/usr/bin/env bash
# Hunts find three classic mistakes in manifests, and accuse the corrected manifests of nothing. The application is a
# ledger that replays its log at each start. Its test hook adds an entry, and looks for all that it has added.
# Tier: nightly probe
# Tier: nightly volume
# Tier: nightly network
# Tier: nightly corrected
# shellcheck disable=SC2016
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
can "hunts of manifests" programs || finish
# shellcheck source=tests/targets/kubernetes/manifests.bash
. "$tree/tests/targets/kubernetes/manifests.bash"

cat >ledger.yaml <<'END'
apiVersion: v1
kind: ConfigMap
metadata: { name: ledger }
data:
  add: |
    #!/bin/sh
    printf '\n%s\n' "$QUERY_STRING" >>/data/log && sync /data/log /data && printf '\r\nadded\n'
  list: |
    #!/bin/sh
    printf '\r\n' && cat /data/log
---
apiVersion: v1
kind: Service
metadata: { name: ledger }
spec: { selector: { app: ledger }, ports: [{ port: 80, targetPort: 8080 }] }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: ledger }
spec:
  template:
    metadata: { labels: { app: ledger } }
    spec:
      terminationGracePeriodSeconds: 2
      containers:
        - name: ledger
          image: app
          args: ["[ ! -s /data/log ] || sleep 8; : >>/data/log; exec httpd -f -p 8080 -h /srv"]
          startupProbe: { tcpSocket: { port: 8080 }, periodSeconds: 2, failureThreshold: 15 }
          readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 2 }
          livenessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 2 }
          volumeMounts: [{ name: data, mountPath: /data }, { name: scripts, mountPath: /srv/cgi-bin }]
      volumes:
        - { name: data, persistentVolumeClaim: { claimName: data } }
        - { name: scripts, configMap: { name: ledger, defaultMode: 0755 } }
---
apiVersion: v1
kind: Pod
metadata: { name: check, annotations: { helm.sh/hook: test } }
spec:
  restartPolicy: Never
  containers:
    - name: check
      image: app
      args:
        - |
          set -e
          echo >>/tmp/tries
          entry=$(wc -l </tmp/tries)
          timeout 3 wget -qO /tmp/answer "http://ledger/cgi-bin/add?$entry"
          grep -q added /tmp/answer
          echo "$entry" >>/tmp/added
          timeout 3 wget -qO /tmp/log http://ledger/cgi-bin/list
          if grep -vxFf /tmp/log /tmp/added; then echo "entries are lost" && exit 1; fi
END

hunt() { run hunt --target ledger.yaml -j 1 --no-report --no-shrink --seeds "$1"; }
case $1 in
probe)
    sed -i /startupProbe/d ledger.yaml
    hunt 1..20
    expect_said "a hunt finds a liveness probe that is too strict" 1 '^why .*liveness probe'
    ;;
volume)
    sed -i 's/persistentVolumeClaim: {[^}]*}/emptyDir: {}/' ledger.yaml
    hunt 1..20
    expect_said "a hunt finds data that is kept in an emptyDir" 1 '^why .*entries are lost'
    ;;
network)
    sed -i 's|args: \[".*sleep 8; : >>|args: [": >|' ledger.yaml # each start empties the log
    run hunt --target ledger.yaml -j 1 --no-report --no-shrink --seeds 1..20 --set faults=probes
    expect_said "a hunt finds a restart that a bad network causes, and that loses data" 1 '^why .*entries are lost'
    ;;
corrected)
    hunt "$(seed_range 20)"
    expect_status "the corrected manifests are valid" 0
    ;;
esac
finish
