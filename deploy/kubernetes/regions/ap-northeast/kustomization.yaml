apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namePrefix: ap-northeast-
resources: [../../region]
labels:
  - { pairs: { meridian/region: ap-northeast }, includeSelectors: true }
