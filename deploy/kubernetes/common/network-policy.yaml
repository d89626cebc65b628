# Who can reach a node at all, if the network plugin enforces it. Its access control decides what they may do.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: nodes
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: meridian, app.kubernetes.io/component: node }
  policyTypes: [Ingress]
  ingress:
    # Other nodes of the cluster, and `meridian doctor` in their pods.
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: meridian, app.kubernetes.io/component: node }
      ports: [{ port: peer }, { port: http }]
    # Applications and monitoring, in namespaces with this label.
    - from:
        - namespaceSelector:
            matchLabels: { meridian/client: "true" }
      ports: [{ port: http }, { port: redis }]
