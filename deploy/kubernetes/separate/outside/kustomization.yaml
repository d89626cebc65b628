# What a region needs to meet those of other Kubernetes clusters.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [outside.yaml]
configMapGenerator:
  - name: cluster
    files: [cluster.yaml]
generatorOptions:
  disableNameSuffixHash: true
