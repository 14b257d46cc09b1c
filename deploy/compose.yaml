# Three nodes on one machine, each with its own volume; docs/containers.md explains it.
#
# It needs a password and a cluster-secret, as variables or in the file .env beside this one.
name: holdfast

x-node: &node
  build:
    context: ..
    dockerfile: deploy/Containerfile
    args:
      BASE: ${BASE:-node:26-slim}
  environment:
    HOLDFAST_PEERS: n1=n1:16379/6379,n2=n2:16379/6379,n3=n3:16379/6379
    HOLDFAST_DIR: /data
    HOLDFAST_PEER_BIND: 0.0.0.0
    HOLDFAST_CLUSTER_SECRET: ${HOLDFAST_CLUSTER_SECRET:?set it to the output of openssl rand -hex 32}
    HOLDFAST_MACHINE_VERSION_HOLD: 'yes'
    HOLDFAST_REQUIREPASS: ${HOLDFAST_REQUIREPASS:?set it to the password for clients}
    # Clients on the host cannot resolve the names in peers.
    HOLDFAST_SHUTDOWN_MOVES_CLIENTS: 'no'
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  restart: unless-stopped
  # Longer than shutdown-timeout, because a clean stop transfers leadership first.
  stop_grace_period: 30s

# Each node takes its host name as its node-id.
services:
  n1:
    <<: *node
    hostname: n1
    volumes: ['n1:/data']
    ports: ['127.0.0.1:6379:6379', '127.0.0.1:8379:9121']
  n2:
    <<: *node
    hostname: n2
    volumes: ['n2:/data']
    ports: ['127.0.0.1:6380:6379', '127.0.0.1:8380:9121']
  n3:
    <<: *node
    hostname: n3
    volumes: ['n3:/data']
    ports: ['127.0.0.1:6381:6379', '127.0.0.1:8381:9121']

volumes:
  n1:
  n2:
  n3:
