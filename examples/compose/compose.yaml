# Three in-memory members on one host. See docs/operating/deploy.md for the commands.
services:
  visits:
    image: registry.example/visits:1
    command: [node, /app/main.mjs]
    # Without this, the command is PID 1, and ignores SIGTERM while it starts.
    init: true
    deploy:
      replicas: 3
    environment:
      MOSAIK_SECRET_FILE: /run/secrets/mosaik
      MOSAIK_LISTEN: "[::]:7000"
      # The service name resolves to all replicas.
      MOSAIK_BOOTSTRAP: visits:7000
      MOSAIK_EXPECT: "3"
      # The data is lost when all replicas stop.
      MOSAIK_STORAGE: memory
    secrets: [mosaik]
    # Publishes each replica on a free host port.
    ports: ["8080"]
    healthcheck:
      test: [CMD, node, -e, "fetch('http://127.0.0.1:8080/readyz').then(({ ok }) => process.exit(ok ? 0 : 1))"]
      interval: 5s
      timeout: 5s
      retries: 3
      start_period: 60s
    # Allows 10 s for in-flight requests and 17 s for `network.close()`.
    stop_grace_period: 35s
    restart: unless-stopped
secrets:
  mosaik:
    file: ./secret
