# Three servers with volumes on one host, at http://127.0.0.1:8081 to 8083. See docs/operating/serve.md for the commands.
x-server: &server
  image: registry.example/mosaik:1
  # Plain HTTP reaches only this Compose network and the host's loopback interface.
  command: [mosaik, serve, shop, "map:stock", "map:sent", "queue:receipts", --http, "[::]:8080", --insecure]
  # Without this, the command is PID 1, and ignores SIGTERM while it starts.
  init: true
  environment:
    MOSAIK_NETWORK: shop
    MOSAIK_SECRET_FILE: /run/secrets/mosaik
    MOSAIK_HTTP_TOKEN_FILE: /run/secrets/token
    MOSAIK_METRICS_TOKEN_FILE: /run/secrets/metrics-token
    MOSAIK_LISTEN: "[::]:7000"
    MOSAIK_BOOTSTRAP: shop-1:7000,shop-2:7000,shop-3:7000
    MOSAIK_DATA_DIR: /data
  secrets: [mosaik, token, metrics-token]
  healthcheck:
    test: [CMD, node, -e, "fetch('http://127.0.0.1:8080/readyz').then(({ ok }) => process.exit(ok ? 0 : 1))"]
    interval: 5s
    timeout: 5s
    retries: 3
    start_period: 60s
  # Allows 10 s for in-flight requests and 17 s for the member to close.
  stop_grace_period: 35s
  restart: unless-stopped
services:
  shop-1:
    <<: *server
    ports: ["127.0.0.1:8081:8080"]
    volumes: ["data-1:/data"]
  shop-2:
    <<: *server
    ports: ["127.0.0.1:8082:8080"]
    volumes: ["data-2:/data"]
  shop-3:
    <<: *server
    ports: ["127.0.0.1:8083:8080"]
    volumes: ["data-3:/data"]
volumes:
  data-1: {}
  data-2: {}
  data-3: {}
secrets:
  mosaik:
    file: ./secret
  token:
    file: ./token
  metrics-token:
    file: ./metrics-token
