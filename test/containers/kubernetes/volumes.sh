#!/bin/bash
# The default storage class. Each claim gets a directory that looks like a new disk: it belongs to root, and has
# lost+found. Unlike a disk, it has no size limit.
set -euo pipefail

kubectl apply -f - <<END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: directories, annotations: { storageclass.kubernetes.io/is-default-class: "true" } }
provisioner: example.com/directories
END

mkdir volumes
claim='{.metadata.uid} {.metadata.namespace} {.metadata.name} {.spec.resources.requests.storage} {.spec.accessModes[0]}'
# The API server ends a watch from time to time.
while sleep 1; do
  kubectl get pvc --all-namespaces --watch --output "jsonpath=$claim{\"\\n\"}" |
    while read -r uid namespace name size mode; do
      [ ! -d "volumes/$uid" ] || continue
      mkdir -m 755 "volumes/$uid"
      mkdir -m 700 "volumes/$uid/lost+found"
      kubectl create -f - <<END
apiVersion: v1
kind: PersistentVolume
metadata: { name: pvc-$uid }
spec:
  storageClassName: directories
  capacity: { storage: $size }
  accessModes: [$mode]
  local: { path: $PWD/volumes/$uid }
  claimRef: { namespace: $namespace, name: $name, uid: "$uid" }
  nodeAffinity:
    required:
      nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [machine] }] }]
END
    done || true
done
