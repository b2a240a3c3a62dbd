apiVersion: chaos-mesh.org/v1alpha1
kind: NetworkChaos
metadata: { name: slow-follower }
spec:
  action: delay
  delay: { latency: 200ms }
  mode: one
  selector: { labelSelectors: { app: etcd, role: leader } }
  target:
    mode: one
    selector:
      labelSelectors: { app: etcd }
      expressionSelectors: [{ key: role, operator: NotIn, values: [leader] }]
  duration: 10s
