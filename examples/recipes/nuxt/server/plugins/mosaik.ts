export default defineNitroPlugin((nitro) => {
  if (import.meta.prerender) return;
  // Nitro neither awaits a plugin nor exits on an unhandled rejection.
  cluster().catch((error) => {
    console.error(error);
    if (!import.meta.dev) process.exit(1);
  });
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, async () => (await cluster()).live.close());
  nitro.hooks.hook("close", async () => (await cluster()).network.close()); // runs after the last request has finished
});
