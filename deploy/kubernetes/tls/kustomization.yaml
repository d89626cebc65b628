# Turns TLS on for clients and between nodes: name this folder under `components` in the kustomization above it.
# It needs the secret `tls` with `tls.crt`, `tls.key` and `ca.crt`.
# The certificate must cover the node names, localhost, the cluster file's hosts, and the hosts that clients use.
# With the function `certificate` of docs/operations/security.md#making-certificates:
#   names=DNS:localhost
#   for region in us-east eu-central ap-northeast; do
#     names="$names,DNS:$region-node-0,DNS:*.$region-node.meridian.svc.cluster.local,DNS:$region-http.meridian.svc.cluster.local"
#     names="$names,DNS:$region-any.meridian.svc.cluster.local"
#   done
#   certificate nodes "$names"
#   kubectl -n meridian create secret generic tls --from-file=tls.crt=nodes.pem --from-file=tls.key=nodes.key --from-file=ca.crt=ca.pem
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - { path: node.yaml, target: { kind: StatefulSet } }
  - { path: service.yaml, target: { kind: Service, name: ".*-(http|any)" } }
