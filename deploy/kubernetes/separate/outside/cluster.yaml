# One region in each Kubernetes cluster. Replace the hosts with those of your load balancers.
cluster: kubernetes
secretFile: /run/secrets/cluster/secret
regions:
  - name: us-east
    latitude: 38.9
    longitude: -77.4
    nodes:
      - name: us-east-node-0
        http: us-east.meridian.example:8001
        peer: us-east.meridian.example:9001
        store: /var/lib/meridian/us-east-node-0
  - name: eu-central
    latitude: 50.1
    longitude: 8.7
    nodes:
      - name: eu-central-node-0
        http: eu-central.meridian.example:8001
        peer: eu-central.meridian.example:9001
        store: /var/lib/meridian/eu-central-node-0
  - name: ap-northeast
    latitude: 35.7
    longitude: 139.7
    nodes:
      - name: ap-northeast-node-0
        http: ap-northeast.meridian.example:8001
        peer: ap-northeast.meridian.example:9001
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
