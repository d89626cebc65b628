# Turns TLS on for clients and between nodes: name this folder under `components` in the kustomization above it.
# It needs the secret `tls` with `tls.crt`, `tls.key` and `ca.crt`. docs/operations/containers.md says how to make it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - { path: node.yaml, target: { kind: StatefulSet } }
  - { path: service.yaml, target: { kind: Service, name: ".*-(http|any)" } }
