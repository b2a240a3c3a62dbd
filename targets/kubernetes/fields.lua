-- What harrow does with each kind of object, and with each field of the kinds that it runs.
--
-- A row either has the `type` of a supported field, perhaps with its `default`, or is `ignored`, or is `refused` with a
-- reason. `unless` lists values that ask for nothing. A field without a row is refused, so a later version of
-- Kubernetes cannot add one unnoticed. The defaults are those of pkg/apis/core/v1/defaults.go and
-- pkg/apis/{apps,batch}/v1/defaults.go in Kubernetes.
local text, boolean, any = { type = "text" }, { type = "boolean" }, {}
local function number(default) return { type = "number", default = default } end
local function list(item) return { type = "list", item = item } end
local function map(item) return { type = "map", item = item } end
local function refused(reason, ...) return { refused = reason, unless = { ... } } end
local function required(row) return setmetatable({ required = true }, { __index = row }) end
local function choice(...) return { type = "text", default = ..., choices = { ... } } end

--| @term ignored-manifest-fields [kubernetes/manifests]
--| The fields of a manifest that harrow names in a warning. It runs the application without them.
--|
--| - Scheduling: affinities, tolerations, priorities, node selectors and `topologySpreadConstraints`.
--| - Limits: `resources`, the sizes and classes of volumes, and `activeDeadlineSeconds`.
--| - Permissions: service accounts, capabilities, security profiles, `sysctls` and `readOnlyRootFilesystem`.
--| - Updates: `strategy`, `updateStrategy`, `minReadySeconds` and `revisionHistoryLimit`.
--| - Access from outside: `hostPort`, and the fields of a Service for node ports and load balancers.
-- `ignored` names further fields. They change where and how Kubernetes runs a container, not what runs in it.
local function object(keys, ignored)
  for key in (ignored or ""):gmatch("%S+") do keys[key] = { ignored = true, unless = {} } end
  return { type = "map", keys = keys }
end

--| @term refused-fields
--| What makes harrow refuse a manifest. It names the file, the line and the field.
--|
--| - There is no API server: custom resources, CronJobs, your own `Endpoints` and `readinessGates`.
--| - A node has no access to the host: `privileged`, `hostNetwork`, `hostPID`, `hostIPC`, `hostPath` and devices.
--| - A pod has at most nine containers that keep running, and no `postStart` hook.
--| - Each node has its own disk: a claim that several pods mount, unless all only read it, and volumes from NFS, CSI
--|   drivers, snapshots or images.
--| - A Job runs one pod: `completions` and `parallelism`.
--| - Names and routes are those of a default cluster with IPv4: `dnsPolicy`, `setHostnameAsFQDN`, `sessionAffinity`,
--|   `ordinals` and SCTP.
--|
--| harrow also refuses any field that it does not know. `targets/kubernetes/fields.lua` lists all fields.
local host = refused("a node has no access to the machine")

local metadata = object { name = text, generateName = text, namespace = text, labels = map(text),
  annotations = map(text), creationTimestamp = any, finalizers = any, generation = any, managedFields = any,
  ownerReferences = any, resourceVersion = any, selfLink = any, uid = any, deletionTimestamp = any,
  deletionGracePeriodSeconds = any }

local function top(keys, ignored)
  keys.apiVersion, keys.kind, keys.metadata, keys.status = text, text, required(metadata), any
  return object(keys, ignored)
end

local field_ref = object { fieldPath = required(text), apiVersion = text }
local resource_ref = object { resource = required(text), containerName = text, divisor = text }
local key_ref = object { name = required(text), key = required(text), optional = boolean }
local whole_ref = object { name = required(text), optional = boolean }

local variable = object { name = required(text), value = text, valueFrom = object { fieldRef = field_ref,
  resourceFieldRef = resource_ref, configMapKeyRef = key_ref, secretKeyRef = key_ref } }

local own_address = refused("harrow asks only the pod's own address; remove it")
local function action(keys)
  keys.exec = object { command = required(list(text)) }
  keys.tcpSocket = object { port = required(text), host = own_address }
  keys.httpGet = object { port = required(text), path = text, host = own_address, scheme = choice("HTTP", "HTTPS"),
    httpHeaders = list(object { name = required(text), value = text }) }
  return object(keys)
end

local probe = action { grpc = object { port = required(text), service = text }, initialDelaySeconds = number(0),
  periodSeconds = number(10), timeoutSeconds = number(1), successThreshold = number(1), failureThreshold = number(3),
  terminationGracePeriodSeconds = number() }

local function security(keys, ignored)
  keys.runAsUser, keys.runAsGroup, keys.runAsNonRoot = number(), number(), boolean
  return object(keys, ignored .. " appArmorProfile seccompProfile seLinuxOptions windowsOptions")
end

local protocol = choice("TCP", "UDP")

local container = object({
  name = required(text), image = required(text), command = list(text), args = list(text), workingDir = text,
  imagePullPolicy = choice("IfNotPresent", "Always", "Never"), stdin = boolean,
  env = list(variable), envFrom = list(object { prefix = text, configMapRef = whole_ref, secretRef = whole_ref }),
  ports = list(object({ name = text, containerPort = required(number()), protocol = protocol }, "hostIP hostPort")),
  resources = object { limits = map(text), requests = map(text), claims = host }, -- for the downward API
  volumeMounts = list(object({ name = required(text), mountPath = required(text), readOnly = boolean, subPath = text,
    subPathExpr = text }, "mountPropagation recursiveReadOnly")),
  startupProbe = probe, readinessProbe = probe, livenessProbe = probe,
  lifecycle = object { preStop = action { sleep = object { seconds = required(number()) } }, stopSignal = text,
    postStart = refused("harrow runs no such hook; move its command into an init container or the entry point") },
  securityContext = security({ privileged = host },
    "allowPrivilegeEscalation capabilities procMount readOnlyRootFilesystem"),
  restartPolicy = { type = "text", choices = { "Always" } },
  volumeDevices = host,
}, "resizePolicy stdinOnce terminationMessagePath terminationMessagePolicy tty")

local new_volume = refused("each run begins with an empty volume")
local claim = object({ accessModes = list(text), dataSource = new_volume, dataSourceRef = new_volume,
  volumeMode = refused("a node has no block devices", "Filesystem") },
  "resources selector storageClassName volumeAttributesClassName volumeName")

local items = list(object { key = required(text), path = required(text), mode = number() })
local pod_items = list(object { path = required(text), mode = number(), fieldRef = field_ref,
  resourceFieldRef = resource_ref })
local volume = object {
  name = required(text), emptyDir = object({ medium = text }, "sizeLimit"),
  persistentVolumeClaim = object { claimName = required(text), readOnly = boolean },
  ephemeral = object { volumeClaimTemplate = object { metadata = metadata, spec = claim } },
  configMap = object { name = required(text), items = items, defaultMode = number(), optional = boolean },
  secret = object { secretName = required(text), items = items, defaultMode = number(), optional = boolean },
  downwardAPI = object { items = pod_items, defaultMode = number() },
  projected = object { defaultMode = number(), sources = list(object({
    configMap = object { name = required(text), items = items, optional = boolean },
    secret = object { name = required(text), items = items, optional = boolean },
    downwardAPI = object { items = pod_items } }, "clusterTrustBundle serviceAccountToken")) },
  hostPath = host,
}
for kind in ("awsElasticBlockStore azureDisk azureFile cephfs cinder csi fc flexVolume flocker gcePersistentDisk "
  .. "gitRepo glusterfs image iscsi nfs photonPersistentDisk portworxVolume quobyte rbd scaleIO storageos "
  .. "vsphereVolume"):gmatch("%S+") do
  volume.keys[kind] = refused("harrow has no such storage; use a claim or an emptyDir")
end

-- containers.lua compares each container with its row, unless the user has left it out.
local pod = object({
  containers = required(list(any)), initContainers = list(any), volumes = list(volume),
  restartPolicy = choice("Always", "OnFailure", "Never"), terminationGracePeriodSeconds = number(),
  hostname = text, subdomain = text, hostAliases = list(object { ip = required(text), hostnames = list(text) }),
  enableServiceLinks = boolean, serviceAccountName = text, serviceAccount = text, -- the latter for the downward API
  securityContext = security({ fsGroup = number(), supplementalGroups = list(number()) },
    "fsGroupChangePolicy seLinuxChangePolicy supplementalGroupsPolicy sysctls"),
  shareProcessNamespace = boolean,
  dnsPolicy = refused("all pods ask the cluster's DNS server", "ClusterFirst", "ClusterFirstWithHostNet"),
  setHostnameAsFQDN = refused("a pod's host name is its short name"),
  readinessGates = refused("no controller sets the conditions of a pod"),
  ephemeralContainers = refused("only `kubectl debug` adds these, to a pod that runs; remove them"),
  hostNetwork = host, hostPID = host, hostIPC = host, resourceClaims = host,
}, [[
  activeDeadlineSeconds affinity automountServiceAccountToken dnsConfig hostUsers imagePullSecrets nodeName
  nodeSelector os overhead preemptionPolicy priority priorityClassName resources runtimeClassName schedulerName
  schedulingGates tolerations topologySpreadConstraints
]])

local function workload(keys, ignored)
  keys.template = required(object { metadata = metadata, spec = required(pod) })
  keys.selector = any -- it must match the template's labels, so it says nothing else
  return top { spec = required(object(keys, ignored)) }
end

local one_pod = refused("a Job runs one pod, once", "1")
local service_port = object({ name = text, port = required(number()), targetPort = text, protocol = protocol },
  "appProtocol nodePort")

local kinds = {
  Pod = top { spec = required(pod) },
  Deployment = workload({ replicas = number(), paused = refused("a paused Deployment has no pods") },
    "minReadySeconds progressDeadlineSeconds revisionHistoryLimit strategy"),
  ReplicaSet = workload({ replicas = number() }, "minReadySeconds"),
  DaemonSet = workload({}, "minReadySeconds revisionHistoryLimit updateStrategy"),
  StatefulSet = workload({ replicas = number(), serviceName = text,
    podManagementPolicy = choice("OrderedReady", "Parallel"),
    ordinals = object { start = refused("harrow numbers pods from 0", "0") },
    volumeClaimTemplates = list(top { spec = claim }) },
    "minReadySeconds persistentVolumeClaimRetentionPolicy revisionHistoryLimit updateStrategy"),
  Job = workload({ backoffLimit = number(), completions = one_pod, parallelism = one_pod,
    completionMode = refused("a Job runs one pod, once", "NonIndexed"), suspend = refused("it would have no pods") },
    [[activeDeadlineSeconds backoffLimitPerIndex managedBy manualSelector maxFailedIndexes podFailurePolicy
      podReplacementPolicy successPolicy ttlSecondsAfterFinished]]),
  Service = top { spec = required(object({
    selector = map(text), ports = list(service_port), clusterIP = text, publishNotReadyAddresses = boolean,
    type = choice("ClusterIP", "NodePort", "LoadBalancer", "ExternalName"), externalName = text,
    sessionAffinity = refused("harrow chooses a pod for each connection", "None"), sessionAffinityConfig = any,
    clusterIPs = any, ipFamilies = list(refused("nodes have only IPv4", "IPv4")),
  }, [[allocateLoadBalancerNodePorts externalIPs externalTrafficPolicy healthCheckNodePort internalTrafficPolicy
    ipFamilyPolicy loadBalancerClass loadBalancerIP loadBalancerSourceRanges trafficDistribution]])) },
  HorizontalPodAutoscaler = top { spec = object { minReplicas = number(1), maxReplicas = number(),
    scaleTargetRef = object { apiVersion = text, kind = required(text), name = required(text) },
    behavior = any, metrics = any, targetCPUUtilizationPercentage = any } }, -- replicas.lua warns of these
  ConfigMap = top { data = map(text), binaryData = map(text), immutable = any },
  Secret = top { data = map(text), stringData = map(text), type = any, immutable = any },
  PersistentVolumeClaim = top { spec = claim },
}

-- These objects are about permissions, scheduling, scaling, monitoring and access from outside, or are experiments.
local idle_kinds = {}
for kind in ([[
  APIService ClusterRole ClusterRoleBinding CustomResourceDefinition Ingress IngressClass
  LimitRange MutatingWebhookConfiguration Namespace NetworkPolicy PersistentVolume PodDisruptionBudget
  PodSecurityPolicy PriorityClass ResourceQuota Role RoleBinding RuntimeClass ServiceAccount StorageClass
  ValidatingWebhookConfiguration VerticalPodAutoscaler
]]):gmatch("%S+") do
  idle_kinds[kind] = true
end
local idle_groups = { ["monitoring.coreos.com"] = true, ["gateway.networking.k8s.io"] = true,
  ["route.openshift.io"] = true, ["chaos-mesh.org"] = true, ["litmuschaos.io"] = true }

return { kinds = kinds, container = container, idle_kinds = idle_kinds, idle_groups = idle_groups }
