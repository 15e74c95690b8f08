// Preloaded so that `npm run sim | head` exits cleanly when `head` closes the pipe.
process.stdout.on("error", (error) => {
  if (error.code !== "EPIPE") throw error;
  process.exit(process.exitCode ?? 0);
});
