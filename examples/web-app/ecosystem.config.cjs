const workers = 3;
// Write the folder here, such as "data", so that a reload does not depend on the variables of the shell that runs it.
const dataDir = process.env.MOSAIK_DATA_DIR;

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
      // worker needs the old one's directory; the time must then be longer than a worker takes to start.
      listen_timeout: dataDir ? 7_000 : 60_000,
      // Leaves time for in-flight requests (4 s), running jobs (7 s) and the rest of `network.close()` (10 s).
      kill_timeout: 35_000,
      // On Windows, a signal would kill the worker immediately.
      shutdown_with_message: process.platform === "win32",
      env: {
        ...(dataDir && { MOSAIK_DATA_DIR: dataDir }),
        MOSAIK_WORKERS: workers,
        MOSAIK_EXPECT: workers,
        MOSAIK_LISTEN: process.env.MOSAIK_LISTEN ?? "127.0.0.1:7100",
      },
    },
  ],
};
