# The cluster of compose.yaml: three regions, each with two nodes that share one PostgreSQL database
# and one Redis. Host names are the service names there, and secrets are where Compose mounts them.
cluster: compose
secretFile: /run/secrets/cluster
regions:
  - name: us-east
    latitude: 38.9
    longitude: -77.4
    nodes:
      - name: us-1
        http: us-1:8001
        peer: us-1:9001
        store: postgres://meridian@us-database:5432/meridian?sslmode=disable&password_file=/run/secrets/us-database&pool=8
        cache: redis://us-cache:6379/0
      - name: us-2
        http: us-2:8001
        peer: us-2:9001
        store: postgres://meridian@us-database:5432/meridian?sslmode=disable&password_file=/run/secrets/us-database&pool=8
        cache: redis://us-cache:6379/0
  - name: eu-central
    latitude: 50.1
    longitude: 8.7
    nodes:
      - name: eu-1
        http: eu-1:8001
        peer: eu-1:9001
        store: postgres://meridian@eu-database:5432/meridian?sslmode=disable&password_file=/run/secrets/eu-database&pool=8
        cache: redis://eu-cache:6379/0
      - name: eu-2
        http: eu-2:8001
        peer: eu-2:9001
        store: postgres://meridian@eu-database:5432/meridian?sslmode=disable&password_file=/run/secrets/eu-database&pool=8
        cache: redis://eu-cache:6379/0
  - name: ap-northeast
    latitude: 35.7
    longitude: 139.7
    nodes:
      - name: ap-1
        http: ap-1:8001
        peer: ap-1:9001
        store: postgres://meridian@ap-database:5432/meridian?sslmode=disable&password_file=/run/secrets/ap-database&pool=8
        cache: redis://ap-cache:6379/0
      - name: ap-2
        http: ap-2:8001
        peer: ap-2:9001
        store: postgres://meridian@ap-database:5432/meridian?sslmode=disable&password_file=/run/secrets/ap-database&pool=8
        cache: redis://ap-cache:6379/0
access:
  tokens:
    # More tokens: docker compose exec us-1 meridian token create NAME --role ROLE
    - name: admin
      tokenFile: /run/secrets/admin-token
      roles: [admin]
backup:
  targets:
    # The volume `backups`, which all nodes share. It is lost with this machine, so use a bucket for real data.
    - { name: main, url: "file:///var/lib/meridian" }
