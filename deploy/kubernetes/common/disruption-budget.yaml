# One budget for all regions, because a quorum spans them.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: nodes
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: meridian, app.kubernetes.io/component: node }
