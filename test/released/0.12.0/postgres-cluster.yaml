cluster: demo
secretFile: ./cluster.secret
regions:
  - { name: us-east, latitude: 38.9, longitude: -77, nodes: [ { name: us-east-1, http: "127.0.0.1:25001", peer: "127.0.0.1:26001", store: "postgres://postgres@127.0.0.1:25432/us" } ] }
  - { name: eu-central, latitude: 50.1, longitude: 8.7, nodes: [ { name: eu-central-1, http: "127.0.0.1:25002", peer: "127.0.0.1:26002", store: "postgres://postgres@127.0.0.1:25432/eu" } ] }
  - { name: ap-northeast, latitude: 35.7, longitude: 139.7, nodes: [ { name: ap-northeast-1, http: "127.0.0.1:25003", peer: "127.0.0.1:26003", store: "postgres://postgres@127.0.0.1:25432/ap" } ] }
access: { anonymous: [admin] }
