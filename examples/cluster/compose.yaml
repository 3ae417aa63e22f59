# Three NATS servers, three hosts and a proxy. README.md has the steps of the first start.
name: manes

x-server: &server
  image: nats:2.15-alpine
  command: [--config, /etc/nats/nats.conf]
  configs: [{ source: nats, target: /etc/nats/nats.conf }]
  networks: [ledger]
  restart: unless-stopped
  healthcheck:
    test: [CMD, wget, -q, --spider, "http://127.0.0.1:8222/healthz"]
    interval: 5s
    start_period: 5m

x-server-variables: &server-variables
  CLIENT_PASSWORD: '"${NATS_PASSWORD:?write it into .env}"'
  CLUSTER_PASSWORD: '"${ROUTE_PASSWORD:?write it into .env}"'
  ROUTES: >-
    ["nats://route:${ROUTE_PASSWORD}@nats1:6222",
    "nats://route:${ROUTE_PASSWORD}@nats2:6222",
    "nats://route:${ROUTE_PASSWORD}@nats3:6222"]

# The image has no program that could ask for /healthz, so the proxy checks the hosts.
x-host: &host
  image: manes:0.6.0
  pull_policy: never
  command:
    - up
    - --wait
    - --no-dashboard
    - --listen=0.0.0.0:8700
    - --behind-proxy
    - --public-url=https://localhost:8700
    - --metrics=0.0.0.0:9464
  environment:
    MANES_LEDGER: nats://nats1:4222,nats2:4222,nats3:4222/shop
    NATS_USER: manes
    NATS_PASSWORD: ${NATS_PASSWORD}
    ANTHROPIC_API_KEY: ${ANTHROPIC_API_KEY:?write it into .env}
  configs: [{ source: manifest, target: /project/manes.toml }]
  depends_on: [nats1, nats2, nats3]
  networks: [default, ledger]
  restart: unless-stopped
  # A host lets its attempts end first, and a model has ten minutes for an answer.
  stop_grace_period: 11m
  mem_limit: 4g
  ulimits: { nofile: 65536 }
  cap_drop: [ALL]

services:
  nats1:
    <<: *server
    environment: { <<: *server-variables, SERVER_NAME: nats1 }
    volumes: ["nats1:/data"]
  nats2:
    <<: *server
    environment: { <<: *server-variables, SERVER_NAME: nats2 }
    volumes: ["nats2:/data"]
  nats3:
    <<: *server
    environment: { <<: *server-variables, SERVER_NAME: nats3 }
    volumes: ["nats3:/data"]

  host1:
    <<: *host
    hostname: host1
    volumes: ["host1:/data"]
  host2:
    <<: *host
    hostname: host2
    volumes: ["host2:/data"]
  host3:
    <<: *host
    hostname: host3
    volumes: ["host3:/data"]

  proxy:
    image: caddy:2-alpine
    configs: [{ source: caddy, target: /etc/caddy/Caddyfile }]
    ports: ["127.0.0.1:8700:8700"]
    volumes: ["proxy:/data"]
    restart: unless-stopped

configs:
  nats: { file: nats.conf }
  manifest: { file: project/manes.toml }
  caddy: { file: Caddyfile }

networks:
  ledger: { internal: true }

volumes: { nats1: {}, nats2: {}, nats3: {}, host1: {}, host2: {}, host3: {}, proxy: {} }
