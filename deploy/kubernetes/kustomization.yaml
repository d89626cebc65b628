# Use with: kubectl apply -k deploy/kubernetes. docs/operations/kubernetes.md says what it needs,
# and what to change first.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: meridian
resources:
  - namespace.yaml
  - us-east.yaml
  - eu-central.yaml
  - ap-northeast.yaml
  - network-policy.yaml
configMapGenerator:
  - name: cluster
    files: [cluster.yaml]
# Without a hash in the name, a changed cluster file restarts no pod. Some changes need
# their own order of restarts: see "Changing the cluster file" in docs/operations/kubernetes.md.
generatorOptions:
  disableNameSuffixHash: true
images:
  - name: meridian
    newName: registry.example/meridian
    newTag: 0.6.0
