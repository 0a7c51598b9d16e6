# Two nodes and their PostgreSQL on one machine: docs/deployment/kubernetes.md, "Run with Docker Compose".
name: lockholm

x-node: &node
  image: ${IMAGE:-lockholm}
  # A secret has the owner and mode of its file on the host. The server accepts only private files as its seal and the keys of hosts.
  entrypoint:
    - sh
    - -ec
    - |
      install -d -m 700 /run/lockholm/private
      install -m 600 /run/secrets/* /run/lockholm/private
      exec lockholm serve
  environment:
    LOCKHOLM_STORE: postgres://lockholm@database/lockholm?sslmode=disable
    LOCKHOLM_STORE_SIZE: ${STORE_SIZE:?set it to the disk space that the database may use, such as 20GiB}
    LOCKHOLM_STORE_PASSWORD_FILE: /run/secrets/database-password
    LOCKHOLM_SEAL: /run/lockholm/private/seal
    LOCKHOLM_DATA: /data/node
    LOCKHOLM_LISTEN: "[::]:4566"
    LOCKHOLM_CONSOLE_LISTEN: "off"
    LOCKHOLM_DRAIN_TIMEOUT: "20"
  secrets: [seal, database-password]
  user: "4566:4566"
  read_only: true
  tmpfs: ["/run/lockholm:mode=1777"]
  volumes: [/data]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits: {core: 0}
  # The second limit counts memory and swap together, so equal limits keep keys out of swap.
  mem_limit: ${NODE_MEMORY:-4g}
  memswap_limit: ${NODE_MEMORY:-4g}
  restart: unless-stopped
  # The time for pending requests, for completing a backup (backup-stop-timeout), and 10 seconds.
  stop_grace_period: 150s
  healthcheck:
    test: [CMD, lockholm, admin, wait, --timeout, "5"]
    interval: 10s
    start_period: 60s
  depends_on:
    database: {condition: service_healthy}

services:
  node-1:
    <<: *node
    hostname: node-1
    ports: ["127.0.0.1:4566:4566"]
  node-2:
    <<: *node
    hostname: node-2
    ports: ["127.0.0.1:4576:4566"]
  database:
    image: docker.io/library/postgres:15
    environment:
      POSTGRES_USER: lockholm
      POSTGRES_INITDB_ARGS: --data-checksums
      POSTGRES_PASSWORD_FILE: /run/secrets/database-password
    secrets: [database-password]
    volumes: ["database:/var/lib/postgresql/data"]
    restart: unless-stopped
    healthcheck:
      test: [CMD, pg_isready, --host, 127.0.0.1, --username, lockholm]
      interval: 2s
      retries: 30

volumes:
  database:

secrets:
  seal: {file: secrets/seal}
  database-password: {file: secrets/database-password}
