apiVersion: chaos-mesh.org/v1alpha1
kind: NetworkChaos
metadata: { name: split }
spec:
  action: partition
  direction: both
  mode: all
  selector: { pods: { default: [etcd-0] } }
  target:
    mode: all
    selector: { pods: { default: [etcd-1, etcd-2] } }
  duration: 10s
