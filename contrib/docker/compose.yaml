# Runs three nodes on one machine: docker compose --file contrib/docker/compose.yaml up --build --wait
# Containers connect to n1:7401, n2:7401 and n3:7401. Programs on the host connect to 127.0.0.1:7401 to 7403.
# Nothing is encrypted, so the nodes use a private network and the client ports are published on loopback only.
# For TLS, see docs/deploy.md.
x-node: &node
  image: raftkv
  # Only n1 builds the image, and no service looks for it in a registry.
  pull_policy: never
  # With on-failure, a node that was stopped cleanly for a reboot would stay down.
  restart: unless-stopped
  stop_grace_period: 30s
  # A node counts as healthy once it votes, so a service that depends on it can write at once.
  healthcheck:
    test:
      - CMD
      - node
      - --eval
      - "fetch('http://127.0.0.1:7401/voting').then((r) => process.exit(r.ok ? 0 : 1), () => process.exit(1))"
    interval: 5s
    timeout: 3s
    start_period: 2m

# The same settings form the cluster, resume it, and replace a node whose volume is lost.
x-settings: &settings
  RAFTKV_AUTO: "true"
  RAFTKV_INSECURE: "true"
  RAFTKV_INITIAL_CLUSTER: n1=n1:7501,n2=n2:7501,n3=n3:7501
  RAFTKV_LISTEN_CLIENT: 0.0.0.0:7401
  RAFTKV_LISTEN_PEER: 0.0.0.0:7501
  RAFTKV_HISTORY_KEEP_MS: 1h
  # The console at http://127.0.0.1:7401/ may change keys. Remove this line if you publish the ports beyond loopback.
  RAFTKV_CONSOLE: "on"

services:
  n1:
    <<: *node
    build:
      context: ../..
      dockerfile: contrib/docker/Dockerfile
    environment:
      <<: *settings
      RAFTKV_NAME: n1
      RAFTKV_ADVERTISE_CLIENT: n1:7401
      RAFTKV_ADVERTISE_PEER: n1:7501
    ports: ["127.0.0.1:7401:7401"]
    volumes: ["n1:/var/lib/raftkv"]
  n2:
    <<: *node
    environment:
      <<: *settings
      RAFTKV_NAME: n2
      RAFTKV_ADVERTISE_CLIENT: n2:7401
      RAFTKV_ADVERTISE_PEER: n2:7501
    ports: ["127.0.0.1:7402:7401"]
    volumes: ["n2:/var/lib/raftkv"]
  n3:
    <<: *node
    environment:
      <<: *settings
      RAFTKV_NAME: n3
      RAFTKV_ADVERTISE_CLIENT: n3:7401
      RAFTKV_ADVERTISE_PEER: n3:7501
    ports: ["127.0.0.1:7403:7401"]
    volumes: ["n3:/var/lib/raftkv"]

  # This service runs the command, and shows what an application's service needs: the endpoints and depends_on.
  # docker compose --file contrib/docker/compose.yaml run --rm client kv put greeting hello
  client:
    profiles: [client]
    image: raftkv
    pull_policy: never
    entrypoint: [raftkv]
    healthcheck: { disable: true }
    environment:
      RAFTKV_ENDPOINTS: n1:7401,n2:7401,n3:7401
    depends_on:
      n1: { condition: service_healthy }
      n2: { condition: service_healthy }
      n3: { condition: service_healthy }

volumes:
  n1:
  n2:
  n3:
