#!/usr/bin/env bash
# Kubernetes manifests as targets (docs/reference/kubernetes.md): what harrow refuses, and what the pods then see.
# Tier: check refusals
# Tier: ci pods sim
# Tier: ci real-time pods local
# shellcheck disable=SC2016,SC2317
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
# shellcheck source=tests/targets/kubernetes/manifests.bash
. "$tree/tests/targets/kubernetes/manifests.bash"
echo 'return { time = 1 }' >s.lua

deployment() { # further fields of the container, of the pod, and of the Deployment
    cat <<END
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  ${3:-}
  template:
    metadata: { labels: { app: shop } }
    spec:
      ${2:-}
      containers:
        - { name: web, image: app, ${1:-} }
END
}

loads() { cat >m.yaml && run draw s.lua --target m.yaml; }
refuses() { loads && expect_said "$1 is refused" 254 "${@:2}"; }

refusals() {
    refuses "all that needs the machine" 'm.yaml:9: spec.template.spec.hostNetwork: ' \
        'm.yaml:11: spec.template.spec.containers\[0\].securityContext.privileged: ' \
        < <(deployment 'securityContext: { privileged: true }' 'hostNetwork: true')
    refuses "an unknown field" "m.yaml:5: spec.replica: .*did you mean 'replicas'" < <(deployment '' '' 'replica: 2')
    refuses "a wrong type" 'spec.replicas: expected a whole number' < <(deployment '' '' 'replicas: two')
    refuses "too many pods" '2000 pods together' < <(deployment '' '' 'replicas: 2000')
    refuses "a missing Secret" 'secretRef.name: the manifests have no Secret s' \
        < <(deployment 'envFrom: [secretRef: { name: s }]')
    refuses "a probe of no port" 'port: the container has no port http' \
        < <(deployment 'livenessProbe: { tcpSocket: { port: http } }')
    refuses "root with runAsNonRoot" 'runAsNonRoot' < <(deployment 'securityContext: { runAsNonRoot: true }')
    refuses "a shared claim" 'several pods share this claim' < <(
        deployment 'volumeMounts: [{ name: v, mountPath: /v }]' \
            'volumes: [{ name: v, persistentVolumeClaim: { claimName: c } }]' 'replicas: 2'
        echo $'---\n{ apiVersion: v1, kind: PersistentVolumeClaim, metadata: { name: c } }'
    )
    refuses "a template" '^harrow draw: m.yaml:[0-9]+: ' < <(deployment '' '' 'replicas: {{ .Values.count }')
    refuses "an experiment as the target" 'no Deployment' <"$tree/docs/examples/kubernetes/split.yaml"
    for value in 'data: { key: hunter2 }' 'stringData: { key: *hunter2 }' 'stringData: { key: !hunter2 a }'; do
        refuses "the Secret with $value" 'ata.key: ' < <(
            deployment 'envFrom: [secretRef: { name: s }]'
            echo "---"$'\n'"{ apiVersion: v1, kind: Secret, metadata: { name: s }, $value }"
        )
        expect_none "and the message does not show it" "$(grep hunter2 out.txt err.txt)"
    done

    second=$(deployment && echo $'        - { name: proxy, image: absent, ports: 5 }\n---' &&
        echo '{ apiVersion: db.example/v1, kind: Cluster, metadata: { name: db } }')
    refuses "what needs a controller, or a wrong sidecar" 'm.yaml:12: .*containers\[1\].ports: ' \
        'm.yaml:14: kind: .*without: \[Cluster\].* m.harrow.yaml' <<<"$second"
    echo 'x-harrow: { without: [Cluster/db], services: { web: { without: [proxy] } } }' >m.harrow.yaml
    loads <<<"$second"
    expect_said "the settings leave them out, with a warning" 0 'leaves out Cluster/db' 'leaves out the container proxy'
    echo 'x-harrow: { services: { wbe: { count: 2 } } }' >m.harrow.yaml
    refuses "a setting of no workload" "m.harrow.yaml:1: x-harrow.services.wbe: .*did you mean 'web'" < <(deployment)
    rm m.harrow.yaml

    idle=$(deployment '' 'nodeSelector: { disk: ssd }' && echo $'---\n{ apiVersion: v1, kind: ServiceAccount }')
    loads <<<"$idle"
    expect_said "warnings name what has no effect" 0 'no effect in harrow: 1 ServiceAccount' 'ignores nodeSelector'
    loads < <(echo "$idle" | sed 's/$/\r/' | iconv -t UTF-16)
    expect_said "a file from PowerShell means the same" 0 'no effect in harrow: 1 ServiceAccount'

    mkdir -p k8s/old
    jq -n '{apiVersion: "v1", kind: "List", items: [{apiVersion: "v1", kind: "Pod", metadata: {name: "db"},
        spec: {containers: [{name: "db", image: "app"}]}}]}' >k8s/db.json
    deployment >k8s/web.yml
    echo 'return { nemesis = process.kill { "db", "web" } }' >both.lua
    run draw both.lua --target k8s/
    expect_said "a directory has the objects of its files" 0 'does not read the subdirectory k8s/old'
    touch k8s/kustomization.yaml
    expect_refused "a directory for Kustomize is refused" 'kubectl kustomize' draw s.lua --target k8s/
}

experiment() { # its kind, its label, and further fields
    echo "{ apiVersion: chaos-mesh.org/v1alpha1, kind: $1, metadata: { name: x },
        spec: { mode: all, duration: 5s, selector: { labelSelectors: { $2 } }, $3 } }" >e.yaml
}

# The suite fetches a page from the pods of strict.yaml, and may not fail.
suite_as_client() {
    echo 'x-harrow: { allowed_failures: [] }' >strict.harrow.yaml
    experiment HTTPChaos 'app: shop' 'target: Request, port: 8080, abort: true'
    run run e.yaml --target strict.yaml --seed 1
    expect_said "an experiment hits the requests of the suite" 1 'tests +invalid'
    for fault in 'network.http_error { clients = "only" }' 'dns.fail { clients = "only" }'; do
        echo "return { time = 6, nemesis = function(cluster) sleep(1) cluster:during($fault, 3) end }" >f.lua
        run run f.lua --target strict.yaml --seed 1
        expect_said "$fault hits the suite" 1 'tests +invalid'
    done
    experiment PodChaos 'component: shop' 'action: pod-failure'
    expect_refused "the name of a workload is no label" 'component=shop matches no node' run e.yaml --target strict.yaml
}

pods() {
    cat >m.yaml <<'END'
apiVersion: v1
kind: ConfigMap
metadata: { name: conf, namespace: shop }
data:
  COLOUR: red
  start.sh: |
    #!/bin/sh
    echo "SAW $1 as $(id -u):$(id -g), $KEPT $A_COLOUR $BOTH $ME $MEMORY $WEB_SERVICE_PORT; $(ls /conf | wc -l) files"
    echo "SAW $(cat /work/init) and the password $(cat /key/pass)"
    hostname >/work/index.html
    exec httpd -f -p 8080 -h /work
---
apiVersion: v1
kind: Secret
metadata: { name: key }
data: { pass: aHVudGVyMg== }
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec: { selector: { app: shop }, ports: [{ port: 80, targetPort: http }] }
---
apiVersion: v1
kind: Service
metadata: { name: pods }
spec: { clusterIP: None, selector: { app: shop } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: shop }
spec:
  replicas: 2
  serviceName: pods
  template:
    metadata: { labels: { app: shop } }
    spec:
      securityContext: { runAsUser: 5, runAsGroup: 6 }
      initContainers:
        - { name: first, image: app, args: [echo prepared >/w/init], volumeMounts: [{ name: work, mountPath: /w }] }
      containers:
        - name: shop
          image: app
          command: [/conf/start.sh]
          args: ["$(ME)/$$(ME)/$(UNSET)"]
          securityContext: { runAsUser: 7 }
          envFrom: [{ prefix: A_, configMapRef: { name: conf } }, { secretRef: { name: none, optional: true } }]
          env:
            - { name: ME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: BOTH, value: $(A_COLOUR)-$(MEMORY) }
            - { name: MEMORY, valueFrom: { resourceFieldRef: { resource: limits.memory, divisor: 1Mi } } }
          resources: { limits: { memory: 1Gi } }
          ports: [{ name: http, containerPort: 8080 }]
          readinessProbe: { httpGet: { port: http }, periodSeconds: 1, timeoutSeconds: 10 }
          volumeMounts:
            - { name: work, mountPath: /work }
            - { name: conf, mountPath: /conf }
            - { name: key, mountPath: /key/pass, subPath: pass }
      volumes:
        - { name: work, emptyDir: {} }
        - { name: conf, configMap: { name: conf, defaultMode: 0755 } }
        - { name: key, secret: { secretName: key } }
---
apiVersion: v1
kind: Pod
metadata: { name: check, annotations: { helm.sh/hook: test } }
spec:
  restartPolicy: Never
  containers:
    - name: check
      image: app
      env: [{ name: PASS, valueFrom: { secretKeyRef: { name: key, key: pass } } }]
      args: ["echo $(PASS); wget -qO- http://web && echo SAW $$(wget -qO- shop-1.pods.shop.svc:8080) by name"]
END
    can "pods in the world $1" "$([ "$1" = sim ] && echo programs || echo local)" || return 0
    run run s.lua --target m.yaml --world "$1" --seed 1
    expect_valid "$1: the pods run, and the test hook passes"
    saw=$(cat store/*/shop-1/log store/*/tests.log)
    expect_says "$1: arguments, users, variables and files are as in the manifest" "$saw" \
        '^SAW shop-1/\$\(ME\)/\$\(UNSET\) as 7:6, image red red-\$\(MEMORY\) shop-1 1024 80; 2 files$'
    expect_says "$1: an init container shares a volume" "$saw" '^SAW prepared and the password \*{7}$'
    expect_says "$1: a Service leads to a pod" "$saw" '^shop-[01]$'
    expect_says "$1: a pod has its own name" "$saw" '^SAW shop-1 by name$'
    expect_none "$1: no message, page or log has the Secret" \
        "$(grep -rl hunter2 out.txt err.txt store)"
    [ "$1" = sim ] || return 0
    run replay last
    expect_said "the run replays" 0 same
    mv m.yaml strict.yaml
    suite_as_client
}

"$@"
finish
