// Compiles TypeScript of this repository into a temporary folder of JavaScript with source maps. A compiled file starts several times faster than
// its source does under tsx, and also runs faster, because tsx redefines the name of every closure that is created.
import { existsSync, mkdtempSync, readFileSync, realpathSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import { pathToFileURL } from "node:url";
import { ROOT } from "./ensure-dependencies.mjs";

/** A temporary folder for compiled files. It is removed when this process exits, at the latest. */
export class Compiled {
  folder = realpathSync(mkdtempSync(join(tmpdir(), "mosaik-compiled-")));

  constructor() {
    process.on("exit", this.remove);
    // Packages are not compiled. Node looks for them in the folders above the importing file.
    symlinkSync(join(ROOT, "node_modules"), join(this.folder, "node_modules"), "junction");
  }

  remove = () => {
    process.off("exit", this.remove);
    rmSync(this.folder, { recursive: true, force: true });
  };

  /** The path of the compiled form of a source file. */
  pathOf(source) {
    return join(this.folder, relative(ROOT, source).replace(/\.ts$/, ".mjs"));
  }

  /** Like `add`, and also compiles the programs that these files start through test/support/program.ts or test/support/children.ts. */
  async addWithPrograms(sources) {
    const programs = new Set();
    await this.add(sources, (path) => {
      const text = readFileSync(path, "utf8");
      if (!/from "[./]+(test\/)?(support\/)?program\.ts"|\b(fork|spawn)Program\(/.test(text)) return text;
      for (const [, name] of text.matchAll(/"((?:demo|examples|src|test)\/[\w/.-]+\.ts)"/g))
        if (existsSync(join(ROOT, name))) programs.add(join(ROOT, name));
      return text;
    });
    const missing = [...programs].filter((path) => !existsSync(this.pathOf(path)));
    if (missing.length > 0) await this.addWithPrograms(missing);
  }

  /**
   * Compiles files and everything that they import. Modules that several of them import are shared.
   *
   * @param sources - absolute paths in this repository
   * @param read - returns the text of a source file, so that the caller can see or change what is compiled
   */
  async add(sources, read = (path) => readFileSync(path, "utf8")) {
    // Imported here, because a fresh checkout has no esbuild when this module loads.
    const { build } = await import("esbuild");
    const load = ({ path }) => ({ contents: withPlace(read(path), path), loader: path.endsWith(".ts") ? "ts" : "js" });
    await build({
      absWorkingDir: ROOT,
      entryPoints: sources,
      outbase: ROOT,
      outdir: this.folder,
      outExtension: { ".js": ".mjs" },
      bundle: true,
      splitting: true,
      packages: "external",
      format: "esm",
      platform: "node",
      target: "node20",
      // The package declares that its modules have no side effects, but tests import some modules only for their effect.
      ignoreAnnotations: true,
      sourcemap: true,
      sourcesContent: false,
      tsconfig: join(ROOT, "tsconfig.json"),
      define: Object.fromEntries(Object.keys(placeOf("")).map((name) => [`import.meta.${name}`, variableOf(name)])),
      plugins: [{ name: "sources", setup: ({ onLoad }) => onLoad({ filter: /\.(ts|mjs)$/ }, load) }],
      logLevel: "error",
    });
  }
}

/**
 * Makes `import.meta` describe the source file, because modules use it to find the files next to them. The declarations go on the first line, so
 * line numbers do not change.
 */
function withPlace(text, path) {
  if (!text.includes("import.meta.")) return text;
  const declare = ([name, value]) => `const ${variableOf(name)} = ${JSON.stringify(value)}; `;
  return Object.entries(placeOf(path)).map(declare).join("") + text;
}

const variableOf = (name) => `importMeta_${name}`;

function placeOf(path) {
  return { url: pathToFileURL(path).href, filename: path, dirname: dirname(path) };
}
