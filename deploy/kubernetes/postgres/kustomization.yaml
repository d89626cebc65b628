# For nodes on PostgreSQL. They get the secret `database` instead of a volume.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: { kind: StatefulSet }
    patch: |-
      - { op: remove, path: /spec/volumeClaimTemplates }
      - { op: test, path: /spec/template/spec/containers/0/volumeMounts/2/name, value: data }
      - { op: remove, path: /spec/template/spec/containers/0/volumeMounts/2 }
      - { op: add, path: /spec/template/spec/containers/0/volumeMounts/-, value: { name: database, mountPath: /run/secrets/database, readOnly: true } }
      - { op: add, path: /spec/template/spec/volumes/-, value: { name: database, secret: { secretName: database, defaultMode: 256 } } }
