// The library, for programs that a test bundles with esbuild.
import { pathToFileURL } from "node:url";
import type { Plugin } from "esbuild";
import { program } from "./program.ts";

const PATHS: Readonly<Record<string, string>> = {
  "mosaik/adapters": program("src/adapters/index.ts").path,
  "mosaik/client": program("src/client/index.ts").path,
  "mosaik/gateway": program("src/gateway/index.ts").path,
  "mosaik/http": program("src/http/index.ts").path,
  "mosaik/sqlite": program("src/sqlite/index.ts").path,
  "mosaik/stores": program("src/stores/index.ts").path,
  "mosaik/testing": program("src/testing/index.ts").path,
  "mosaik/tickets": program("src/tickets/index.ts").path,
  mosaik: program("src/index.ts").path,
};

/**
 * Makes a program import the library that the runner has compiled, because bundling it takes about a second for each program. It is still bundled
 * into CommonJS programs, and if the tests run from their sources.
 */
export const COMPILED_LIBRARY: Plugin = {
  name: "compiled-library",
  setup({ initialOptions, onResolve }) {
    onResolve({ filter: /^mosaik(\/|$)/ }, ({ path: name }) => {
      const path = PATHS[name];
      if (path === undefined) return { errors: [{ text: `${name} is not listed in test/support/library.ts` }] };
      const isExternal = initialOptions.format === "esm" && path.endsWith(".mjs");
      return isExternal ? { path: pathToFileURL(path).href, external: true } : { path };
    });
  },
};
