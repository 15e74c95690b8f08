// Builds the consumer's image. See README.md in this folder.
//
//   node --import tsx examples/tdx/build.ts KERNEL MODULES FIRMWARE BUSYBOX OUT
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { buildImage } from "mosaik/tdx";

const [kernel, modules, firmware, busybox, out] = process.argv.slice(2);
if (!kernel || !modules || !firmware || !busybox || !out) {
  console.error("usage: build.ts KERNEL MODULES FIRMWARE BUSYBOX OUT");
  process.exit(2);
}

// A bundle keeps the image small. A folder with its node_modules works too.
const app = resolve(out, "app");
await build({
  // The bundle's comments have paths relative to this folder, so they are the same in every checkout.
  absWorkingDir: fileURLToPath(new URL("../..", import.meta.url)),
  preserveSymlinks: true,
  entryPoints: ["examples/tdx/main.ts"],
  outfile: join(app, "main.mjs"),
  bundle: true,
  platform: "node",
  format: "esm",
  banner: {
    js: 'import { createRequire as requireOf } from "node:module"; const require = requireOf(import.meta.url);',
  },
});

const { accept } = await buildImage({
  app,
  entry: "main.mjs",
  args: ["consume"],
  env: { MOSAIK_LISTEN: "0.0.0.0:7000" },
  // The host knows these values and may change them. That is safe, because the producer trusts only the quote.
  hostEnv: ["MOSAIK_SECRET", "MOSAIK_BOOTSTRAP", "MOSAIK_ADVERTISE"],
  memoryMiB: 1_024,
  kernel,
  modules,
  firmware,
  busybox,
  out,
});
console.log(`built ${out}, with RTMR2 ${[accept.rtMr2].flat().join(" or ")}`);
