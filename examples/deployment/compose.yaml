# A cluster of three containers with two nodes each, and its dashboard. See docs/server/deployment.md#docker-compose.
name: nuthatch

x-node: &node
  image: nuthatch:0.2.0
  restart: unless-stopped
  mem_limit: 1g
  stop_grace_period: 60s
  secrets: [password, cluster-secret]
  environment:
    NUTHATCH_PROCESSES: "2"
    NUTHATCH_JOIN: nuthatch-1,nuthatch-2,nuthatch-3
    NUTHATCH_HTTP_PORT: "9379"
    NUTHATCH_STOP_TIMEOUT: 55s
    NUTHATCH_PASSWORD_FILE: /run/secrets/password
    NUTHATCH_CLUSTER_SECRET_FILE: /run/secrets/cluster-secret
  healthcheck:
    test:
      - CMD
      - node
      - --eval
      - "fetch('http://127.0.0.1:9379/readyz').then(async (reply) => { console.log(await reply.text()); process.exit(reply.ok ? 0 : 1); })"
    interval: 5s
    timeout: 5s
    start_period: 60s

services:
  nuthatch-1:
    <<: *node
    command: [nuthatch, start, --announce-host, nuthatch-1]
    volumes: [data-1:/data]
  nuthatch-2:
    <<: *node
    command: [nuthatch, start, --announce-host, nuthatch-2]
    volumes: [data-2:/data]
  nuthatch-3:
    <<: *node
    command: [nuthatch, start, --announce-host, nuthatch-3]
    volumes: [data-3:/data]

  # Creates the cluster unless it exists, and then exits. The nodes become healthy only after that.
  init:
    image: nuthatch:0.2.0
    depends_on: [nuthatch-1, nuthatch-2, nuthatch-3]
    secrets: [password]
    environment:
      NUTHATCH_PASSWORD_FILE: /run/secrets/password
    command:
      - sh
      - -c
      - |
        until status=$$(nuthatch call --host nuthatch-1 CLUSTER STATUS); do sleep 1; done
        echo "$$status" | grep -q clusterId || nuthatch cluster init nuthatch-1 nuthatch-2 nuthatch-3
    restart: on-failure

  dashboard:
    image: nuthatch:0.2.0
    restart: unless-stopped
    depends_on:
      init: { condition: service_completed_successfully }
    secrets: [password, dashboard-password]
    environment:
      NUTHATCH_PASSWORD_FILE: /run/secrets/password
      NUTHATCH_DASHBOARD_PASSWORD_FILE: /run/secrets/dashboard-password
    command: [nuthatch, dashboard, --host, nuthatch-1, --dashboard-host, 0.0.0.0, --dashboard-port, "8379"]
    ports: ["127.0.0.1:8379:8379"]

volumes:
  data-1:
  data-2:
  data-3:

secrets:
  password: { file: secrets/password }
  cluster-secret: { file: secrets/cluster-secret }
  dashboard-password: { file: secrets/dashboard-password }
