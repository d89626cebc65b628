# Three regions with embedded stores in one Kubernetes cluster. See docs/operations/containers.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: meridian
resources: [common, regions/us-east, regions/eu-central, regions/ap-northeast]
configMapGenerator:
  - name: cluster
    files: [cluster.yaml]
generatorOptions:
  disableNameSuffixHash: true
