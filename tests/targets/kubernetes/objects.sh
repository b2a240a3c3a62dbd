#!/usr/bin/env bash
# Which objects of Kubernetes manifests run: exports of a cluster, directories, roles, and the limits on their size.
# Tier: check
# shellcheck disable=SC2016
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
# shellcheck source=tests/targets/kubernetes/manifests.bash
. "$tree/tests/targets/kubernetes/manifests.bash"

object() { # version, kind, name, further metadata, further fields
    printf -- '---\napiVersion: %s\nkind: %s\nmetadata: { name: %s, %s }\n%s\n' "$1" "$2" "$3" "${4:-}" "${5:-}"
}
pod_spec() { echo "{ containers: [{ name: c, image: app, ${1:-} }], ${2:-} }"; }
workload() { # kind, name, further metadata, further fields of the container and of the pod
    object apps/v1 "$1" "$2" "${3:-}" "spec: { template: { spec: $(pod_spec "${@:4}") } }"
}
pod() { object v1 Pod "$1" "${2:-}" "spec: $(pod_spec "${@:3}")"; }
owner() { echo "ownerReferences: [{ kind: $1, name: $2, controller: true }]"; }
condition() { echo "status: { conditions: [{ type: $1, status: 'True' }] }"; }

echo 'return { nemesis = process.kill { "absent" } }' >absent.lua
echo 'return { time = 1 }' >s.lua
loads() { cat >m.yaml && run draw s.lua --target m.yaml; }
expect_services() { # what, their names, the target. The message for an unknown name lists the services.
    run draw absent.lua --target "${3:-m.yaml}"
    expect_said "$1" 254 "there are: $2\$"
}

exports() {
    local token='volumes: [{ name: t, projected: { sources: [serviceAccountToken: { path: token },
        configMap: { name: kube-root-ca.crt, items: [{ key: ca.crt, path: ca.crt }] }] } }], nodeName: n1'
    {
        workload Deployment web 'managedFields: [{ fieldsV1: { "f:spec": {} } }]'
        workload ReplicaSet web-1a "$(owner Deployment web)"
        pod web-1a-x "$(owner ReplicaSet web-1a)"
        pod web-2b-x "labels: { pod-template-hash: 2b }, $(owner ReplicaSet web-2b)"
        pod orphan "$(owner ReplicaSet gone)" 'volumeMounts: [{ name: t, mountPath: /token }]' "$token"
        pod evicted && echo 'status: { phase: Failed }'
        pod leaving 'deletionTimestamp: "2024-01-01T00:00:00Z"'
        workload StatefulSet db "$(owner Cluster db)"
        object db.example/v1 Cluster db
        object apps/v1 ControllerRevision db-1a "$(owner StatefulSet db)"
        workload Job migrate && condition Complete
        workload Job broken && condition Failed
        object batch/v1 CronJob backup '' 'spec: { schedule: "0 3 * * *" }'
        workload Job backup-1 "$(owner CronJob backup)"
        object v1 Service kubernetes '' 'spec: { clusterIP: 10.96.0.1, ports: [port: 443] }'
        object v1 Service web '' 'spec: { clusterIP: 10.96.7.7, selector: { app: web }, ports: [port: 80] }'
        object v1 Endpoints kubernetes && object v1 Endpoints web
        object discovery.k8s.io/v1 EndpointSlice web-x 'labels: { kubernetes.io/service-name: web }'
    } >export.yaml
    echo 'x-harrow: { without: [Cluster, CronJob] }' >m.harrow.yaml
    loads <export.yaml
    expect_said "the warnings say what differs from the cluster" 0 \
        'makes by itself: 1 ControllerRevision, 1 EndpointSlice, 2 Endpoints, 1 Job, 2 Pod, 1 ReplicaSet, 1 Service' \
        'Pod/evicted .*Pod/leaving .*Job/broken .*CronJob/backup' \
        'the Job migrate has completed, but runs again'
    expect_services "each workload of an export runs once" 'db, orphan, web'
    rm m.harrow.yaml

    loads < <(pod web && object v1 Endpoints db && object batch/v1 CronJob a '' 'spec: { schedule: "* * * * *" }' &&
        object batch/v1 CronJob b '' 'spec: { schedule: "0 3 * * *" }')
    expect_said "the user's own Endpoints and CronJobs are refused" 254 'no controller for a Endpoints' \
        '^  m.yaml:13: kind: .*without: \[CronJob\].*also in line 18'
    loads < <(pod web && object batch/v1 CronJob a '' 'spec: { schedule: "* * * * *", suspend: true }')
    expect_status "a suspended CronJob never runs, so it is left out" 0

    echo 'x-harrow: { services: { cache: { count: 0 } } }' >m.harrow.yaml
    { pod web '' 'envFrom: [configMapRef: { name: cache }]' && pod cache && object v1 ConfigMap cache; } >m.yaml
    expect_services "count: 0 leaves out a workload, but not a ConfigMap of its name" web
    rm m.harrow.yaml
}

directories() {
    mkdir -p k8s/web k8s/db/main k8s/.git
    object v1 Namespace shop >k8s/namespace.yaml
    pod web >k8s/web/pod.yaml && pod db >k8s/db/main/pod.yaml && pod hidden >k8s/.git/pod.yaml
    expect_services "without a workload at the top, the subdirectories are read" 'db, web' k8s/
    echo '{ "port": 80 }' >k8s/web/config.json
    run draw s.lua --target k8s/
    expect_said "other files in them are skipped, with a warning" 0 'skips .* k8s/web/config.json'
    touch k8s/db/Chart.yaml
    expect_refused "a chart among them is named" '`helm template k8s/db`' draw s.lua --target k8s/

    loads </dev/null
    expect_said "the output of a failed command is refused" 254 'm.yaml: the file is empty'
    for line in 'spec: {{ .Values.spec }}' $'{{- if .Values.web }}\n\nspec: {}' 'spec: {{ .Values.a }}-b'; do
        loads < <(object v1 Pod web '' "$line")
        expect_said "a template gets advice" 254 'm.yaml:5: .*`helm template`'
    done
}

expect_pods() { # what, their number, the target
    run run s.lua --target "${3:-m.yaml}" --seed 1 --no-report --json
    expect_same "$1" "$(jq .nodes out.txt)" "$2"
}

autoscalers() {
    scaled() { # the kind of the workload, its replicas, the autoscaler's range, its metadata
        object apps/v1 "$1" web 'namespace: shop' "spec: { ${2:+replicas: $2,} template: { spec: $(pod_spec) } }"
        object autoscaling/v2 HorizontalPodAutoscaler scaler "${4:-}" \
            "spec: { scaleTargetRef: { kind: Deployment, name: web }, $3, metrics: [{ type: Resource }] }"
    }
    local range='minReplicas: 3, maxReplicas: 4'
    scaled Deployment '' "$range" >m.yaml && expect_pods "without replicas, the minimum counts" 3
    scaled Deployment 2 "$range" >m.yaml && expect_pods "and so it does with fewer" 3
    scaled Deployment 9 "$range" >m.yaml && expect_pods "the maximum is a limit, too" 4
    scaled Deployment 2 'maxReplicas: 4' >m.yaml && expect_pods "a number in the range stays" 2
    scaled Deployment 2 "$range" 'namespace: other' >m.yaml && expect_pods "an autoscaler has its namespace" 2
    scaled StatefulSet 2 "$range" >m.yaml && expect_pods "and its kind" 2
    { scaled Deployment 0 "$range" && pod db; } >m.yaml && expect_services "it starts no stopped workload" db

    scaled Deployment '' "$range" >M.YAML
    for settings in M.harrow.yml M.HARROW.YAML; do
        echo 'x-harrow: { services: { web: { count: 2 } } }' >$settings
        expect_pods "the count in $settings overrides it" 2 M.YAML
        mv $settings last-settings
    done
    cp last-settings M.harrow.yml && cp last-settings M.harrow.yaml
    expect_refused "two files of settings are refused" 'M.harrow.yaml and M.harrow.yml' draw s.lua --target M.YAML
}

roles() {
    role() { # the name of the account and its role, the rule
        object rbac.authorization.k8s.io/v1 Role "$1" '' "rules: [{ $2 }]"
        object rbac.authorization.k8s.io/v1 RoleBinding "$1" '' "roleRef: { kind: Role, name: $1 }"
        echo "subjects: [{ kind: ServiceAccount, name: $1 }]"
    }
    {
        role peers 'verbs: [list], resources: [pods]' && role policy 'verbs: [use], resources: [podsecuritypolicies]'
        pod asks '' '' 'serviceAccountName: peers' && pod admitted '' '' 'serviceAccountName: policy' && pod plain
        pod tokenless '' '' 'serviceAccountName: peers, automountServiceAccountToken: false'
    } >roles.yaml
    loads <roles.yaml
    expect_said "a warning names the pods that need the API server" 0 'no API server.*: asks$'
    pod tls '' 'envFrom: [secretRef: { name: keys }]' >>roles.yaml
    loads <roles.yaml
    expect_said "a Secret that nothing creates is missing" 254 'have no Secret keys'
    loads < <(cat roles.yaml && role default 'verbs: [create], resources: [secrets]')
    expect_said "one that a pod may create is empty" 0 'the Secret keys is empty'
}

limits() {
    loads < <(pod web && object apiextensions.k8s.io/v1 CustomResourceDefinition big '' 'spec:' &&
        seq -f '  field%g: a description' 110000)
    expect_said "large objects without effect load" 0 '1 CustomResourceDefinition'
    loads < <(pod web && head -c 17000000 /dev/zero)
    expect_said "a huge file is refused" 254 'more than 16 MiB; remove'

    loads < <(pod web && seq -f 'field%g: 1' 2000)
    expect_said "the list of problems ends" 254 'm.yaml:6: field1: ' 'has not checked the rest'

    printf -v texts 'data:\n  text: &text %0200000d' 0
    loads < <(object v1 ConfigMap texts '' "$texts" && seq -f '  key%g: *text' 9000)
    expect_said "aliases count with their size" 254 'm.yaml:89: with its aliases expanded, .* 16 MiB'
    loads < <(object v1 ConfigMap texts '' "$texts" &&
        pod web '' "envFrom: [$(printf 'configMapRef: { name: texts }, %.0s' {1..100})]")
    expect_said "a ConfigMap counts for each use" 254 'm.yaml:4: metadata.name: counted for each use'
    loads < <(pod web '' "env: [{ name: A, value: a }$(printf ', { name: A, value: "$(A)$(A)" }%.0s' {1..40})]")
    expect_said "variables cannot double without end" 254 'too large once its variables'
}

exports
directories
autoscalers
roles
limits
finish
