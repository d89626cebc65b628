# The address of this region's node for the other regions. A further node needs one of its own.
apiVersion: v1
kind: Service
metadata:
  name: outside
spec:
  type: LoadBalancer
  # Keeps the addresses of the senders, by which the policy goes.
  externalTrafficPolicy: Local
  # A starting node must meet its peers before it is ready.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: meridian, app.kubernetes.io/component: node }
  ports:
    - { name: http, port: 8001, targetPort: http }
    - { name: peer, port: 9001, targetPort: peer }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: other-regions
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: meridian, app.kubernetes.io/component: node }
  policyTypes: [Ingress]
  ingress:
    # Replace this with the networks from which the other regions and their operators connect.
    - from: [{ ipBlock: { cidr: 10.0.0.0/8 } }]
      ports: [{ port: peer }, { port: http }]
