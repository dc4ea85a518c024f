# Three nodes on one machine, each in a container of its own: docker compose --file contrib/docker/compose.yaml up --build
# Nothing is encrypted here, so the nodes talk in a network of their own, and clients come in over loopback. With certificates: docs/operating.md.
x-node: &node
  build:
    context: ../..
    dockerfile: contrib/docker/Dockerfile
  image: raftkv
  # Not on-failure: who is stopped cleanly when the machine is rebooted would stay down.
  restart: unless-stopped
  stop_grace_period: 30s

# RAFTKV_INIT is for the first start. Take it out once the cluster serves: nodes that have lost their volumes would begin an empty cluster.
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
