apiVersion: chaos-mesh.org/v1alpha1
kind: PodChaos
metadata: { name: kill-leader }
spec:
  action: pod-kill
  mode: one
  selector: { labelSelectors: { app: etcd, role: leader } }
