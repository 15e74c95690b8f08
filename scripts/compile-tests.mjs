// Compiles test files and all that they import, once, into a folder of JavaScript with source maps. Starting tsx in each of hundreds of processes
// takes several times as long.
import { existsSync, mkdtempSync, readFileSync, realpathSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import { pathToFileURL } from "node:url";
import { ROOT } from "./ensure-dependencies.mjs";

/** Programs that tests start in processes of their own, by `test/program.ts`. A program that is not listed here runs with tsx. */
const PROGRAMS = [
  "examples/cron-leader.ts",
  "examples/event-stream.ts",
  "examples/http-service.ts",
  "examples/order-book.ts",
  "src/cli/index.ts",
  "test/random/main.ts",
  "test/access/fetching-process.ts",
  "test/access/member-process.ts",
  "test/cli/status-process.ts",
  "test/collections/full-process.ts",
  "test/e2e/durable-process.ts",
  "test/e2e/founder-process.ts",
  "test/e2e/group-process.ts",
  "test/e2e/stream-process.ts",
  "test/operate/service.ts",
  "test/tools/monitored-node.ts",
].map((path) => join(ROOT, path));

/**
 * @param files - absolute paths of test files in this repository
 * @returns the compiled files, in the same order, their folder, and a function that deletes it
 */
export async function compileTests(files) {
  // Imported only here, since a fresh checkout did not have it before.
  const { build } = await import("esbuild");
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "mosaik-tests-")));
  const remove = () => rmSync(folder, { recursive: true, force: true });
  try {
    // Packages are not compiled. Node looks for them in the folders above the importing file.
    symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"), "junction");
    await build({
      absWorkingDir: ROOT,
      entryPoints: [...files, ...PROGRAMS.filter((path) => existsSync(path))],
      outbase: ROOT,
      outdir: folder,
      outExtension: { ".js": ".mjs" },
      bundle: true,
      splitting: true,
      packages: "external",
      format: "esm",
      platform: "node",
      target: "node20",
      keepNames: true,
      // The package promises that its modules have no side effects. Without this a test that imports a module only for its effect would lose it.
      ignoreAnnotations: true,
      sourcemap: true,
      tsconfig: join(ROOT, "tsconfig.json"),
      define: Object.fromEntries(Object.keys(placeOf("")).map((name) => [`import.meta.${name}`, variableOf(name)])),
      plugins: [{ name: "place of the source", setup: keepPlace }],
      logLevel: "error",
    });
  } catch (error) {
    remove();
    throw error;
  }
  return { files: files.map((file) => join(folder, relative(ROOT, file).replace(/\.ts$/, ".mjs"))), folder, remove };
}

/**
 * Keeps `import.meta.url` at the place of the source, since a source finds its neighbours by it. The declarations share the first line of the source,
 * so line numbers stay.
 */
function keepPlace({ onLoad }) {
  onLoad({ filter: /\.(ts|mjs)$/ }, ({ path }) => {
    const contents = readFileSync(path, "utf8");
    if (!contents.includes("import.meta.")) return undefined;
    const declarations = Object.entries(placeOf(path)).map(
      ([name, value]) => `const ${variableOf(name)} = ${JSON.stringify(value)}; `,
    );
    return { contents: declarations.join("") + contents, loader: path.endsWith(".ts") ? "ts" : "js" };
  });
}

const variableOf = (name) => `importMeta_${name}`;

function placeOf(path) {
  return { url: pathToFileURL(path).href, filename: path, dirname: dirname(path) };
}
