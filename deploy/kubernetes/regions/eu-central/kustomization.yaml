apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namePrefix: eu-central-
resources: [../../region]
labels:
  - { pairs: { meridian/region: eu-central }, includeSelectors: true }
