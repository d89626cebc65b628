apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namePrefix: us-east-
resources: [../../region]
labels:
  - { pairs: { meridian/region: us-east }, includeSelectors: true }
