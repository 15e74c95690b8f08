const workers = 3;

module.exports = {
  apps: [
    {
      name: "web-app",
      script: "app.mjs",
      cwd: __dirname,
      exec_mode: "cluster",
      instances: workers,
      // The application sends "ready" once it has the group's state.
      wait_ready: true,
      // pm2 stops the old worker after this time even without "ready". In memory, that should never happen. On disk it always does, because the new
      // worker needs the old one's directory; the time must then be longer than a worker takes to start, and shorter than `takeoverTimeoutMs`.
      listen_timeout: process.env.MOSAIK_DATA_DIR ? 7_000 : 60_000,
      // Leaves time for in-flight requests (4 s) and `network.close()` (10 s).
      kill_timeout: 15_000,
      env: {
        MOSAIK_WORKERS: workers,
        MOSAIK_EXPECT: workers,
        MOSAIK_LISTEN: process.env.MOSAIK_LISTEN ?? "127.0.0.1:7000",
      },
    },
  ],
};
