# Three regions in one Kubernetes cluster. The hosts are the DNS names of the pods, in the domain cluster.local.
cluster: kubernetes
secretFile: /run/secrets/cluster/secret
regions:
  - name: us-east
    latitude: 38.9
    longitude: -77.4
    nodes:
      - name: us-east-node-0
        http: us-east-node-0.us-east-node.meridian.svc.cluster.local:8001
        peer: us-east-node-0.us-east-node.meridian.svc.cluster.local:9001
        store: /var/lib/meridian/us-east-node-0
  - name: eu-central
    latitude: 50.1
    longitude: 8.7
    nodes:
      - name: eu-central-node-0
        http: eu-central-node-0.eu-central-node.meridian.svc.cluster.local:8001
        peer: eu-central-node-0.eu-central-node.meridian.svc.cluster.local:9001
        store: /var/lib/meridian/eu-central-node-0
  - name: ap-northeast
    latitude: 35.7
    longitude: 139.7
    nodes:
      - name: ap-northeast-node-0
        http: ap-northeast-node-0.ap-northeast-node.meridian.svc.cluster.local:8001
        peer: ap-northeast-node-0.ap-northeast-node.meridian.svc.cluster.local:9001
        store: /var/lib/meridian/ap-northeast-node-0
access:
  tokens:
    - name: admin
      tokenFile: /run/secrets/cluster/admin-token
      roles: [admin]
# With the component `backup`:
# backup:
#   targets:
#     - { name: main, url: "s3://backups/meridian", credentialsFile: /run/secrets/backup/credentials }
