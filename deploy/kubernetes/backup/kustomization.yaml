# Gives the nodes the secret `backup`, whose file `credentials` is like ~/.aws/credentials.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: { kind: StatefulSet }
    patch: |-
      - { op: add, path: /spec/template/spec/containers/0/volumeMounts/-, value: { name: backup, mountPath: /run/secrets/backup, readOnly: true } }
      - { op: add, path: /spec/template/spec/volumes/-, value: { name: backup, secret: { secretName: backup, defaultMode: 256 } } }
