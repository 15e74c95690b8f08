// npm run build [-- [--out FOLDER] [--no-check]]
//
// Writes dist/ (or FOLDER): each entry point as an ES module and as CommonJS, with types for both. Code used by several entry points goes into
// shared chunks (`shared-*`), so a process loads it once. `bin` programs are ES modules only, because nothing imports them. `ui.html` is the page
// that `mosaik ui` serves. `mosaik/client` shares no code with the rest.
import { spawnSync } from "node:child_process";
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { COMPRESS, TREESHAKE } from "./build-options.mjs";
import { buildPage } from "./build-page.mjs";
import { embedSqlite, SQLITE_PACKAGE } from "./build-sqlite.mjs";
import { licenceOf, packagesOf } from "./bundled-packages.mjs";
import { ensureDependencies, ROOT } from "./ensure-dependencies.mjs";

const MANIFEST = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
/** The oldest Node that runs the package. */
const TARGET = `node${MANIFEST.engines.node.replace(/[^\d.]/g, "")}`;
const TOOLS = ["esbuild", "preact", "rollup", "rollup-plugin-dts", "terser", "typescript", SQLITE_PACKAGE];
/**
 * Modules of Node that are loaded without an `import`, since that would read all their exports: it loads all of WebCrypto, and opens the standard streams. The others
 * are imported, so that a program can replace their functions, as tests and tracing tools do (`syncBuiltinESMExports`).
 */
const SLOW_TO_IMPORT = new Set(["node:crypto", "node:process"]);
/** The name of a generated module that loads modules of Node. */
const LOADER = "\0loader";
const FORMATS = [
  ["es", "js"],
  ["cjs", "cjs"],
];
/**
 * The maps only translate stack frames to lines of the repository, so they need not contain the sources. CommonJS files get none, because Node
 * loads the ES modules even for `require`.
 */
const sourceMapsOf = (format) => ({
  sourcemap: format === "es",
  sourcemapExcludeSources: true,
  // Source maps name files by their paths in the repository.
  sourcemapPathTransform: (path, map) =>
    relative(ROOT, resolve(dirname(map), path))
      .replace(/^/, "../")
      .replaceAll("\\", "/"),
});
const { out: DIST, skipsCheck } = parseOptions();

const isPreparing = process.env.npm_lifecycle_event === "prepare";
if (isPreparing && /\bdev\b/.test(process.env.npm_config_omit ?? "")) {
  console.error("The package was not built because its dev dependencies are missing (--omit=dev).");
  process.exit(0);
}
// A package manager that runs `prepare` has installed the tools, but may lack the files by which `ensureDependencies` knows an installation.
if (!isPreparing || !TOOLS.every(isInstalled)) ensureDependencies();
// Imported only here, since a fresh checkout did not have them before.
const { build, transform } = await import("esbuild");
const { rollup } = await import("rollup");
const { dts } = await import("rollup-plugin-dts");
const terser = await import("terser");

const libraries = entryPoints(MANIFEST.exports);
const programs = entryPoints(MANIFEST.bin ?? {});
rmSync(DIST, { recursive: true, force: true });
mkdirSync(DIST, { recursive: true });
const bundled = [...(await writeCode()), ...(await buildPage(DIST)), SQLITE_PACKAGE];
await writeClient();
await writeTypes();
writeLicences(bundled);

function parseOptions() {
  try {
    const { values } = parseArgs({
      options: {
        out: { type: "string", default: join(ROOT, "dist") },
        "no-check": { type: "boolean", default: false },
      },
    });
    return { out: resolve(values.out), skipsCheck: values["no-check"] };
  } catch (error) {
    console.error(error.message);
    process.exit(2);
  }
}

function isInstalled(name) {
  return existsSync(join(ROOT, "node_modules", name, "package.json"));
}

/**
 * The entry points that a field of package.json names. `dist/index.js` comes from `src/index.ts`, `dist/NAME.js` from `src/NAME/index.ts`.
 *
 * @returns names, each with its source below src/, without the ending
 */
function entryPoints(field) {
  const targets = Object.values(field).flatMap((target) =>
    typeof target === "string" ? [target] : Object.values(target),
  );
  const names = targets.map((target) => /^\.\/dist\/([\w-]+)\.js$/.exec(target)?.[1]).filter(Boolean);
  return Object.fromEntries([...new Set(names)].map((name) => [name, name === "index" ? name : `${name}/index`]));
}

/** @returns the packages whose code was bundled */
async function writeCode() {
  const sources = Object.entries({ ...libraries, ...programs }).filter(([name]) => name !== "client");
  const bundle = await bundleOf(
    Object.fromEntries(sources.map(([name, path]) => [name, join(ROOT, "src", `${path}.ts`)])),
  );
  const shared = await sharedFiles(bundle);
  for (const [format, ending] of FORMATS) {
    await bundle.write({
      dir: DIST,
      format,
      entryFileNames: `[name].${ending}`,
      chunkFileNames: ({ name }) => `shared-${name.replace(/\.esm$/, "")}.${ending}`,
      manualChunks: (path) => shared.get(path),
      onlyExplicitManualChunks: true,
      generatedCode: "es2015",
      hoistTransitiveImports: false,
      minifyInternalExports: false,
      ...sourceMapsOf(format),
    });
  }
  await bundle.close();
  for (const name of Object.keys(programs)) chmodSync(join(DIST, `${name}.js`), 0o755);
  for (const name of [...Object.keys(programs), "shared-ui"]) rmSync(join(DIST, `${name}.cjs`));
  return packagesOf(bundle.watchFiles);
}

/** Writes each variant of `mosaik/client` as one file. The portable one is minified, because edge runtimes limit the size of a program. */
async function writeClient() {
  let cache;
  for (const [name, folder, minify] of [
    ["client", "client", true],
    ["client-node", "client/node", false],
  ]) {
    const bundle = await rollup({
      input: join(ROOT, "src", folder, "index.ts"),
      cache,
      // Other folders import Node's modules and packages, but only for code that the client does not use.
      external: /^(node:|@)/,
      treeshake: TREESHAKE,
      plugins: [{ name: "esbuild", transform: withoutTypes }, minify ? minifyingPlugins() : formattingPlugins()],
    });
    cache = bundle.cache;
    for (const [format, ending] of FORMATS) {
      await bundle.write({
        file: join(DIST, `${name}.${ending}`),
        format,
        generatedCode: "es2015",
        ...sourceMapsOf(format),
      });
    }
    await bundle.close();
  }
}

/** Terser after esbuild compresses about 3% better than either alone. */
function minifyFurther(code, _chunk, { format }) {
  return terser.minify(code, {
    ecma: 2022,
    module: format === "es",
    toplevel: true,
    compress: COMPRESS,
    sourceMap: true,
  });
}

/** @param input - paths of sources, by the name of their entry point */
function bundleOf(input, ...plugins) {
  return rollup({
    input,
    treeshake: TREESHAKE,
    plugins: [
      ...plugins,
      { name: "packages", resolveId: packageFile, load: builtin },
      { name: "sqlite", load: embedSqlite },
      { name: "commonjs", load: commonJsPackage },
      { name: "esbuild", transform: withoutTypes },
      formattingPlugins(),
    ],
  });
}

/**
 * Sorts the modules that several entry points use into a few files. `library` has all that `import "mosaik"` loads. `visitor` has what `mosaik status`
 * needs besides, `node` the rest of a first network, and `ui` the server of `mosaik ui`. Left to itself, the bundler would make a small file for each set
 * of entry points. It places only the remaining modules, which a node never loads.
 *
 * @returns the file of each module, by its path
 */
async function sharedFiles(bundle) {
  const { output } = await bundle.generate({ format: "es" });
  const chunks = output.filter(({ type }) => type === "chunk");
  const library = modulesLoadedWith(join(ROOT, "src", "index.ts"), chunks);
  const node = modulesLoadedWith(join(ROOT, "src", "network", "open-node.ts"), chunks);
  const visitor = await visitorModules();
  const fileOf = (path) => {
    if (library.has(path)) return "library";
    if (visitor.has(path)) return "visitor";
    if (node.has(path)) return "node";
    return path.startsWith(join(ROOT, "src", "cli", "ui")) ? "ui" : undefined;
  };
  const paths = chunks.filter(({ isEntry }) => !isEntry).flatMap(({ moduleIds }) => moduleIds);
  return new Map(paths.map((path) => [path, fileOf(path)]));
}

/** Returns the paths of all modules in the chunk of `path`, and in the chunks that it imports statically. */
function modulesLoadedWith(path, chunks) {
  const loaded = new Set(chunks.filter(({ moduleIds }) => moduleIds.includes(path)));
  for (const { imports } of loaded) {
    for (const chunk of chunks) if (imports.includes(chunk.fileName)) loaded.add(chunk);
  }
  return new Set([...loaded].flatMap(({ moduleIds }) => moduleIds));
}

/** The modules that an inspection client runs. A separate bundle finds them, because an `index.ts` also imports modules that the client never uses. */
async function visitorModules() {
  const entry = join(ROOT, "src", "visitor.js");
  // A visitor takes the encoding and the renewal of tickets from modules whose other functions need `fits` and `nextVersion`.
  const source = `export { openSearch, openSurvey, clusterStatusOf, splitBootstrap, storedValue, SurveyMemory } from "./inspection/index.ts";
export { VERSION } from "./env/index.ts";
export { isOn, isWrongSetting, NodeSettings, withSettingNames, wrongSetting } from "./settings/index.ts";
export { fits } from "./discovery/options/index.ts";
export { nextVersion } from "./discovery/catalog/version.ts";`;
  const only = (result) => (id) => (id === entry ? result : null);
  const bundle = await bundleOf(entry, { name: "visitor", resolveId: only(entry), load: only(source) });
  const { output } = await bundle.generate({ format: "es" });
  await bundle.close();
  return new Set([join(ROOT, "src", "inspection", "index.ts"), ...modulesLoadedWith(entry, output)]);
}

function packageFile(name, importer) {
  if (importer === LOADER) return { id: name, external: true };
  if (name === LOADER) return name;
  if (name.startsWith("node:")) return SLOW_TO_IMPORT.has(name) ? `\0${name}` : { id: name, external: true };
  return /^[.\\/]|^\w:/.test(name) ? null : fileURLToPath(import.meta.resolve(name));
}

/**
 * Generates a module that reads only the used exports of a module of Node. An `import` reads all of them, which for `node:crypto` loads all of
 * WebCrypto, too. Each read is marked as pure, so that the bundler drops the unused ones.
 */
async function builtin(id) {
  if (id === LOADER) {
    return `import { createRequire } from "node:module";
// Node 21 and the first releases of 22 lack the function.
export const load = process.getBuiltinModule ?? createRequire(process.execPath);`;
  }
  if (!id.startsWith("\0node:")) return null;
  const name = id.slice(1);
  const names = Object.keys(await import(name)).filter((key) => /^[A-Za-z]\w*$/.test(key) && key !== "default");
  const variable = name.replaceAll(/\W+(\w)/g, (_, letter) => letter.toUpperCase());
  return `import { load } from "${LOADER}";
const ${variable} = load("${name}");
export default ${variable};
const read = (key) => ${variable}[key];
${names.map((key) => `const ${key}_ = /* @__PURE__ */ read("${key}"); export { ${key}_ as ${key} };`).join("\n")}`;
}

/** Converts `dns-packet` and its dependency to one ES module, because Rollup reads no CommonJS. */
async function commonJsPackage(path) {
  if (!/[\\/]node_modules[\\/]dns-packet[\\/]/.test(path)) return null;
  // An ES module has no `require`, so the package gets the global `Buffer`.
  const setup = (plugin) => {
    plugin.onResolve({ filter: /^buffer$/ }, () => ({ path: "buffer", namespace: "global" }));
    plugin.onLoad({ filter: /^/, namespace: "global" }, () => ({ contents: "exports.Buffer = Buffer;" }));
  };
  const options = { bundle: true, format: "esm", write: false, metafile: true, absWorkingDir: dirname(path) };
  const { outputFiles, metafile } = await build({
    ...options,
    entryPoints: [path],
    plugins: [{ name: "buffer", setup }],
  });
  // The watched files decide which licenses are copied.
  for (const input of Object.keys(metafile.inputs)) this.addWatchFile(resolve(dirname(path), input));
  return outputFiles[0].text;
}

function withoutTypes(source, path) {
  if (!path.endsWith(".ts")) return null;
  return transform(source, { loader: "ts", target: TARGET, sourcemap: "external", sourcefile: path });
}

/**
 * Formats chunks, because Node shows the line that threw above an uncaught error. The first pass removes the comments,
 * which esbuild does only together with white space. One Unicode symbol in a comment would double a file's size in memory.
 */
function formattingPlugins() {
  return [
    { name: "remove-comments", renderChunk: printWith({ minifyWhitespace: true }) },
    { name: "format", renderChunk: printWith({ minifyWhitespace: false }) },
  ];
}

function minifyingPlugins() {
  return [
    { name: "minify", renderChunk: printWith({ minify: true }) },
    { name: "terser", renderChunk: minifyFurther },
  ];
}

function printWith(options) {
  return (code, _chunk, { format }) =>
    transform(code, {
      target: TARGET,
      legalComments: "none",
      sourcemap: "external",
      format: format === "es" ? "esm" : undefined,
      ...options,
    });
}

/** Writes the types. Those for CommonJS have the same text, but import neighbouring files by their CommonJS names. */
async function writeTypes() {
  // The folder is not below node_modules, since types there count as those of other packages.
  const work = mkdtempSync(join(tmpdir(), "mosaik-build-"));
  try {
    declare(work);
    symlinkSync(join(ROOT, "node_modules"), join(work, "node_modules"), "junction");
    const bundle = await rollup({
      input: Object.fromEntries(Object.entries(libraries).map(([name, path]) => [name, join(work, `${path}.d.ts`)])),
      external: /^(node:|drizzle-orm)/,
      plugins: [dts({ includeExternal: ["@standard-schema/spec"] })],
      // That warning is about the order of execution, which declarations do not have.
      onwarn: (warning, warn) => warning.code === "CYCLIC_CROSS_CHUNK_REEXPORT" || warn(warning),
    });
    const { output } = await bundle.generate({
      entryFileNames: "[name].d.ts",
      chunkFileNames: "shared-[hash].d.ts",
      // An application's declarations cannot name a helper type that one file exports to another (TS2742), whereas the compiler expands one that
      // is private to its file. So these entry points, which share many helpers and need no types of Node, get one file.
      manualChunks: { library: [libraries.index, libraries.client].map((path) => join(work, `${path}.d.ts`)) },
    });
    await bundle.close();
    for (const { fileName, code: declared } of output) {
      const code = declared.replace(/^import .*'drizzle-orm\/.*$/gm, "// @ts-ignore: Drizzle is optional\n$&");
      writeFileSync(join(DIST, fileName), code);
      const text = code.replaceAll(/\b(from|import) '(\.\/[\w-]+)\.js'/g, "$1 '$2.cjs'");
      writeFileSync(join(DIST, fileName.replace(/\.d\.ts$/, ".d.cts")), text);
    }
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/**
 * Writes the declarations, and checks the types, which esbuild only removes. `prepare` skips the check, since it would slow each installation from git.
 * `npm pack` runs `prepare` too, so it relies on `npm run typecheck` in CI, which builds with `--no-check` to check types only once.
 */
function declare(folder) {
  const tsc = join(ROOT, "node_modules", "typescript", "bin", "tsc");
  const options = [
    "-p",
    join(ROOT, "tsconfig.build.json"),
    "--outDir",
    folder,
    ...(isPreparing || skipsCheck ? ["--noCheck"] : []),
  ];
  const { status } = spawnSync(process.execPath, [tsc, ...options], { stdio: "inherit" });
  if (status !== 0) process.exit(status ?? 3);
}

/** Copies the licences of the bundled packages, since code may only be passed on with its licence. */
function writeLicences(packages) {
  for (const name of [...packages, "@standard-schema/spec"])
    cpSync(licenceOf(name), join(DIST, `${name.replace(/\W+/g, "-").replace(/^-/, "")}.LICENSE.txt`));
}
