apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [nodes.yaml]
images:
  - name: meridian
    newName: registry.example/meridian
    newTag: 0.13.0
