# For the Prometheus operator. No kustomization includes this file, so apply it with `kubectl apply -f`.
# Put a token with the role `monitor` in the secret `prometheus`, and label Prometheus's namespace meridian/client=true.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: { name: meridian, namespace: meridian }
spec:
  selector: { matchLabels: { app.kubernetes.io/name: meridian, app.kubernetes.io/component: node } }
  podMetricsEndpoints:
    - port: http
      # Preserves the metrics' own `namespace` label.
      honorLabels: true
      authorization: { credentials: { name: prometheus, key: token } }
      # Without TLS, remove these two lines. `serverName` must match the certificate.
      scheme: https
      tlsConfig: { ca: { secret: { name: tls, key: ca.crt } }, serverName: localhost }
