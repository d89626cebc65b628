# Every field of a cluster file, and every parameter of the URLs in it.
cluster: shop
secretFile: ./cluster.secret
emptyNodesWait: 2027-01-31T18:00:00Z
regions:
  - name: us-east
    latitude: 38.9
    longitude: -77.4
    nodes:
      - { name: us-1, zone: a, http: 127.0.0.1:8001, peer: 127.0.0.1:9001, store: ./data/us-1, storeName: red, capacity: 2.5, joined: 2 }
      - { name: us-2, zone: b, http: "[::1]:8002", peer: host.example:9002, store: /data/us-2 }
    formerStores:
      - { name: red, capacity: 1, joined: 1, left: 2 }
      - { name: blue, left: 3 }
  - name: eu-central
    latitude: 50.1
    longitude: 8.7
    nodes:
      - name: eu-1
        http: 127.0.0.1:8003
        peer: 127.0.0.1:9003
        store: "postgres://shop:pass%3Aword@db.example:5433/shop?sslmode=verify-full&sslrootcert=/tls/ca.pem&sslcert=/tls/a.pem&sslkey=/tls/a.key&pool=4&statement_timeout=2000&schema=eu"
        cache: "redis://shop:secret@cache.example:6380/2?ttl=9s&value_bytes_max=32KiB&timeout=50ms&prefix=shop:"
  - name: ap-northeast
    latitude: 35.7
    longitude: 139.7
    nodes:
      - name: ap-1
        http: 127.0.0.1:8004
        peer: 127.0.0.1:9004
        store: "postgresql://shop@127.0.0.1/shop?sslmode=disable&password_file=/run/secrets/db"
        cache: "rediss+cluster://shop@one.example:6380,two.example:6380?password_file=/run/secrets/cache"
  - name: sa-east
    latitude: -23.5
    longitude: -46.6
    nodes:
      - name: sa-1
        http: 127.0.0.1:8005
        peer: 127.0.0.1:9005
        store: "postgres://shop:secret@hosted.example/shop?ssl=true&channel_binding=require&options=endpoint%3Dshop&application_name=shop&connect_timeout=15"
      - name: sa-2
        http: 127.0.0.1:8006
        peer: 127.0.0.1:9006
        store: "postgres://shop:secret@pooler.example:6543/shop?pgbouncer=true&connection_limit=1&supa=base-pooler.x&workaround=supabase-pooler.vercel&uselibpqcompat=true"
      - name: sa-3
        http: 127.0.0.1:8007
        peer: 127.0.0.1:9007
        store: "postgresql://shop:secret@/shop?host=/run/postgresql&port=5433"
      - name: sa-4
        http: 127.0.0.1:8008
        peer: 127.0.0.1:9008
        store: "postgres://shop@one.example,two.example:5433/shop?sslmode=disable&target_session_attrs=read-write"
wan:
  rtt: { us-east|eu-central: 90 }
links:
  relayRegions: [eu-central]
  bulkMbitMax: 0.1
access:
  mode: log
  tokens:
    - { name: admin, tokenFile: ./admin.token, roles: [admin] }
    - { name: shop, sha256: 2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b, roles: [carts, reader] }
  roles:
    carts:
      - { verbs: [read, write, delete, list], namespace: "shop-*", prefix: cart/ }
      - { verbs: [monitor, admin], namespace: "*" }
  anonymous: [reader]
  certificates:
    - { subject: "CN=ada", roles: [writer] }
    - { subject: "DNS:shop.example", roles: [carts] }
    - { subject: "URI:spiffe://shop.example/web", roles: [monitor] }
  issuers:
    - { issuer: "https://login.example/", audience: shop, jwksUrl: "https://login.example/keys", algorithms: [RS256, ES256], rolesClaim: groups, roles: { staff: [reader] }, clockToleranceSeconds: 60 }
    - { issuer: ci, audience: shop, jwksFile: ./ci.json, roles: { "*": [carts] } }
limits:
  perToken: { perSecond: 1000, burst: 2000 }
  perAddress: { perSecond: 0.5 }
  roles: { carts: { perSecond: 50, burst: 1 } }
backup:
  places: ["file:///backups", "s3://backups/shop"]
  targets:
    - { name: near, url: "file:///backups", keep: 12h, every: 30s, bytesPerSecond: 1000000 }
    - { name: plain, url: /backups/plain, keep: 1.5h, region: us-east }
    - name: far
      url: s3://backups/shop
      endpoint: https://storage.example
      region: eu-central
      publicKey: age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p
      credentialsFile: ./aws-credentials
      keep: 35d
    - { name: other, url: "s3://other", credentialsCommand: vault-credentials --json }
    - { name: by-role, url: "s3://third", credentials: aws }
alerts:
  webhook: https://chat.example/hooks/secret
  heartbeat: https://ping.example/secret
