# Three regions on one machine, each with two nodes that share one PostgreSQL and one Redis. See docs/operations/containers.md.
#   docker compose up --build
name: meridian

x-node: &node
  # The service `secrets` builds this image before any container starts. It is in no registry.
  image: meridian
  pull_policy: never
  restart: unless-stopped
  # Longer than --stop-delay-ms plus --stop-timeout-ms plus the ten seconds that a node may take to
  # close its store.
  stop_grace_period: 25s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  configs: [{ source: cluster, target: /etc/meridian/cluster.yaml }]
  healthcheck:
    test: [CMD, node, /opt/meridian/deploy/health-check.mjs, "ready?data"]
    interval: 10s
    timeout: 5s
    # Six nodes and three new databases start at once, which takes long on a small machine.
    start_period: 120s
    retries: 3

x-variables: &variables
  MERIDIAN_REDIS_LISTEN: 0.0.0.0:11001
  # For the command line in the containers: docker compose exec us-1 meridian status
  MERIDIAN_TOKEN_FILE: /run/secrets/admin-token

x-database: &database
  image: postgres:18
  restart: unless-stopped
  shm_size: 128mb
  stop_grace_period: 60s
  # Nodes wait for their database, and so for the secrets too.
  depends_on: { secrets: { condition: service_completed_successfully } }
  healthcheck:
    test: [CMD, pg_isready, --username=meridian, --dbname=meridian, --host=127.0.0.1]
    interval: 5s
    timeout: 5s
    start_period: 60s
    retries: 5

# The cache only has copies, so it keeps nothing on disk.
x-cache: &cache
  image: redis:7
  restart: unless-stopped
  command: [redis-server, --save, "", --appendonly, "no", --maxmemory, 128mb, --maxmemory-policy, allkeys-lru]
  tmpfs: [/data]
  healthcheck:
    test: [CMD, redis-cli, ping]
    interval: 5s
    timeout: 5s
    retries: 5

services:
  # Makes the secrets that are missing, and exits. Compose's own secrets must exist before the start.
  secrets:
    image: meridian
    pull_policy: never
    # Only one service builds, because parallel builds of one image can fail.
    build: .
    entrypoint: [sh, /compose/install-secrets, /volumes, "1000:1000"]
    # New volumes belong to root, and the folder of make-secrets to a user of this machine.
    user: "0:0"
    cap_drop: [ALL]
    cap_add: [CHOWN, DAC_OVERRIDE]
    security_opt: ["no-new-privileges:true"]
    read_only: true
    network_mode: none
    healthcheck: { disable: true }
    environment: { TMPDIR: /dev/shm }
    volumes:
      # Not its subfolder `secrets`: if that is missing, Docker would create it as root.
      - ./deploy/compose:/compose:ro
      # Docker fills a new volume from the image, which can fail if several containers are the first.
      - scratch:/tmp
      - us-secrets:/volumes/us-secrets
      - us-password:/volumes/us-password
      - eu-secrets:/volumes/eu-secrets
      - eu-password:/volumes/eu-password
      - ap-secrets:/volumes/ap-secrets
      - ap-password:/volumes/ap-password

  us-1:
    <<: *node
    environment: { <<: *variables, MERIDIAN_NODE: us-1, MERIDIAN_ENDPOINT: "http://us-1:8001" }
    # A node listens on its name in the cluster file. Inside its container, this name maps to all
    # addresses, so that the node can be reached on both networks and through the published port.
    extra_hosts: ["us-1:0.0.0.0"]
    networks: [between-regions, us-east]
    ports: ["127.0.0.1:8001:8001", "127.0.0.1:11001:11001"]
    volumes: ["backups:/var/lib/meridian", "scratch:/tmp", "us-secrets:/run/secrets:ro"]
    depends_on: { us-database: { condition: service_healthy }, us-cache: { condition: service_started } }
  us-2:
    <<: *node
    environment: { <<: *variables, MERIDIAN_NODE: us-2, MERIDIAN_ENDPOINT: "http://us-2:8001" }
    extra_hosts: ["us-2:0.0.0.0"]
    networks: [between-regions, us-east]
    ports: ["127.0.0.1:8004:8001", "127.0.0.1:11004:11001"]
    volumes: ["backups:/var/lib/meridian", "scratch:/tmp", "us-secrets:/run/secrets:ro"]
    depends_on: { us-database: { condition: service_healthy }, us-cache: { condition: service_started } }
  us-database:
    <<: *database
    environment: { POSTGRES_USER: meridian, POSTGRES_DB: meridian, POSTGRES_PASSWORD_FILE: /run/secrets/us-database }
    networks: [us-east]
    volumes: ["us-database:/var/lib/postgresql", "us-password:/run/secrets:ro"]
  us-cache:
    <<: *cache
    networks: [us-east]

  eu-1:
    <<: *node
    environment: { <<: *variables, MERIDIAN_NODE: eu-1, MERIDIAN_ENDPOINT: "http://eu-1:8001" }
    extra_hosts: ["eu-1:0.0.0.0"]
    networks: [between-regions, eu-central]
    ports: ["127.0.0.1:8002:8001", "127.0.0.1:11002:11001"]
    volumes: ["backups:/var/lib/meridian", "scratch:/tmp", "eu-secrets:/run/secrets:ro"]
    depends_on: { eu-database: { condition: service_healthy }, eu-cache: { condition: service_started } }
  eu-2:
    <<: *node
    environment: { <<: *variables, MERIDIAN_NODE: eu-2, MERIDIAN_ENDPOINT: "http://eu-2:8001" }
    extra_hosts: ["eu-2:0.0.0.0"]
    networks: [between-regions, eu-central]
    ports: ["127.0.0.1:8005:8001", "127.0.0.1:11005:11001"]
    volumes: ["backups:/var/lib/meridian", "scratch:/tmp", "eu-secrets:/run/secrets:ro"]
    depends_on: { eu-database: { condition: service_healthy }, eu-cache: { condition: service_started } }
  eu-database:
    <<: *database
    environment: { POSTGRES_USER: meridian, POSTGRES_DB: meridian, POSTGRES_PASSWORD_FILE: /run/secrets/eu-database }
    networks: [eu-central]
    volumes: ["eu-database:/var/lib/postgresql", "eu-password:/run/secrets:ro"]
  eu-cache:
    <<: *cache
    networks: [eu-central]

  ap-1:
    <<: *node
    environment: { <<: *variables, MERIDIAN_NODE: ap-1, MERIDIAN_ENDPOINT: "http://ap-1:8001" }
    extra_hosts: ["ap-1:0.0.0.0"]
    networks: [between-regions, ap-northeast]
    ports: ["127.0.0.1:8003:8001", "127.0.0.1:11003:11001"]
    volumes: ["backups:/var/lib/meridian", "scratch:/tmp", "ap-secrets:/run/secrets:ro"]
    depends_on: { ap-database: { condition: service_healthy }, ap-cache: { condition: service_started } }
  ap-2:
    <<: *node
    environment: { <<: *variables, MERIDIAN_NODE: ap-2, MERIDIAN_ENDPOINT: "http://ap-2:8001" }
    extra_hosts: ["ap-2:0.0.0.0"]
    networks: [between-regions, ap-northeast]
    ports: ["127.0.0.1:8006:8001", "127.0.0.1:11006:11001"]
    volumes: ["backups:/var/lib/meridian", "scratch:/tmp", "ap-secrets:/run/secrets:ro"]
    depends_on: { ap-database: { condition: service_healthy }, ap-cache: { condition: service_started } }
  ap-database:
    <<: *database
    environment: { POSTGRES_USER: meridian, POSTGRES_DB: meridian, POSTGRES_PASSWORD_FILE: /run/secrets/ap-database }
    networks: [ap-northeast]
    volumes: ["ap-database:/var/lib/postgresql", "ap-password:/run/secrets:ro"]
  ap-cache:
    <<: *cache
    networks: [ap-northeast]

networks:
  between-regions:
  # Only nodes of the same region can reach its database and cache.
  us-east:
  eu-central:
  ap-northeast:

volumes:
  backups:
  # A restore unpacks the backup here, which may not fit into memory.
  scratch:
  us-database:
  eu-database:
  ap-database:
  us-secrets:
  us-password:
  eu-secrets:
  eu-password:
  ap-secrets:
  ap-password:

configs:
  cluster: { file: deploy/compose/cluster.yaml }
