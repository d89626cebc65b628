apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namePrefix: ap-northeast-
resources: [../../region]
# Must be the number of nodes that the cluster file has in this region.
replicas: [{ name: node, count: 1 }]
labels:
  - { pairs: { meridian/region: ap-northeast }, includeSelectors: true }
