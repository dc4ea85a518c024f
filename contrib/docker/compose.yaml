# Runs three nodes on one machine: docker compose --file contrib/docker/compose.yaml up --build
# Nothing is encrypted, so the nodes use a private network and the client ports are published on loopback only.
# For TLS, see docs/deploy.md.
x-node: &node
  build:
    context: ../..
    dockerfile: contrib/docker/Dockerfile
  image: raftkv
  # With on-failure, a node that was stopped cleanly for a reboot would stay down.
  restart: unless-stopped
  stop_grace_period: 30s

# Remove RAFTKV_INIT once the cluster is healthy. Otherwise nodes that lose their volumes would form a new, empty cluster.
x-settings: &settings
  RAFTKV_INIT: "true"
  RAFTKV_INSECURE: "true"
  RAFTKV_INITIAL_CLUSTER: n1=n1:7501,n2=n2:7501,n3=n3:7501
  RAFTKV_LISTEN_PEER: 0.0.0.0:7501

services:
  n1:
    <<: *node
    environment:
      <<: *settings
      RAFTKV_NAME: n1
      RAFTKV_LISTEN_CLIENT: 0.0.0.0:7401
      RAFTKV_ADVERTISE_CLIENT: 127.0.0.1:7401
      RAFTKV_ADVERTISE_PEER: n1:7501
    ports: ["127.0.0.1:7401:7401"]
    volumes: ["n1:/var/lib/raftkv"]
  n2:
    <<: *node
    environment:
      <<: *settings
      RAFTKV_NAME: n2
      RAFTKV_LISTEN_CLIENT: 0.0.0.0:7401
      RAFTKV_ADVERTISE_CLIENT: 127.0.0.1:7402
      RAFTKV_ADVERTISE_PEER: n2:7501
    ports: ["127.0.0.1:7402:7401"]
    volumes: ["n2:/var/lib/raftkv"]
  n3:
    <<: *node
    environment:
      <<: *settings
      RAFTKV_NAME: n3
      RAFTKV_LISTEN_CLIENT: 0.0.0.0:7401
      RAFTKV_ADVERTISE_CLIENT: 127.0.0.1:7403
      RAFTKV_ADVERTISE_PEER: n3:7501
    ports: ["127.0.0.1:7403:7401"]
    volumes: ["n3:/var/lib/raftkv"]

volumes:
  n1:
  n2:
  n3:
