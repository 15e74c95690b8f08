import { existsSync, lstatSync } from "node:fs";
import { posix } from "node:path";
import { badOption } from "../../env/index.ts";
import { isIdentityFile } from "../../storage/index.ts";
import type { GuestTree } from "./guest-tree.ts";
import { checkNotReserved } from "./image-options.ts";
import { type InputFiles, reading } from "./input-files.ts";

/** No service reads these. They hold credentials, or times and local paths that would make each build different. */
const LEFT_OUT = /^(\.git|\.hg|\.svn|\.npmrc|\.yarnrc(\.yml)?|\.modules\.yaml|\.pnpm-workspace-state.*\.json)$/;
/** A service may read these, so leaving them out silently would change what it does. */
const SECRET = /^(\.env(\.(?!example$|sample$|template$).*)?|\.envrc|\.netrc|\.ssh|\.aws|id_(rsa|ecdsa|ed25519))$/;
const PACKAGE_PATH = /\/node_modules\/(@[^/]+\/)?[^/.@][^/]*$/;

interface FolderLink {
  readonly option: string;
  readonly source: string;
  readonly path: string;
}

/** Copies local files and folders into the guest, so that no link depends on where they were. */
export class FolderCopier {
  readonly #tree: GuestTree;
  readonly #inputs: InputFiles;
  readonly #out: string;
  /** The guest's path for each real path that was copied. */
  readonly #copied = new Map<string, string>();
  readonly #links: FolderLink[] = [];

  /** @param out - the real path of a folder to leave out */
  constructor(tree: GuestTree, inputs: InputFiles, out: string) {
    this.#tree = tree;
    this.#inputs = inputs;
    this.#out = out;
  }

  copy(option: string, source: string, path: string): void {
    const real = this.#inputs.realPath(option, source);
    if (real === this.#out) throw badOption("out", `must not be the same folder as \`${option}\`: use a subfolder`);
    if (!this.#copyEntry(option, real, path))
      throw badOption(option, `must be a file or a folder, but ${source} is not`);
  }

  /**
   * Call it after the last `copy`. A link may point into a linked package, as those in `node_modules/.bin` do, so
   * packages come first.
   */
  addLinks(): void {
    // Copying a package appends its links to this list.
    for (const link of this.#links) if (PACKAGE_PATH.test(link.path)) this.#addSymlink(link);
    for (const link of this.#links) if (!PACKAGE_PATH.test(link.path)) this.#addSymlink(link);
  }

  /** @returns false for a socket, a pipe or a device, which is left out */
  #copyEntry(option: string, source: string, path: string): boolean {
    checkNotReserved(path);
    const stats = reading(option, () => lstatSync(source));
    if (stats.isSymbolicLink()) {
      this.#links.push({ option, source, path });
      return true;
    }
    if (!stats.isFile() && !stats.isDirectory()) return false;
    if (!this.#copied.has(source)) this.#copied.set(source, path);
    if (stats.isDirectory()) this.#copyFolder(option, source, path);
    else {
      const kind = stats.mode & 0o100 ? "executable" : "file";
      const bytes = this.#inputs.read(option, source);
      if (isIdentityFile(bytes))
        throw badOption(
          option,
          `includes ${source}, a node's private key, but the host can read the image: remove that \`dataDir\``,
        );
      this.#tree.add(option, path, { kind, bytes, source });
    }
    return true;
  }

  #copyFolder(option: string, folder: string, path: string): void {
    this.#tree.addFolder(option, path);
    // Published packages often include such files as fixtures. A linked package is the user's own.
    const isPublished = path.includes("/node_modules/") && folder.includes("/node_modules/");
    for (const name of this.#inputs.list(option, folder)) {
      const source = posix.join(folder, name);
      if (LEFT_OUT.test(name) || source === this.#out) continue;
      if (SECRET.test(name) && !isPublished) {
        const fix = "move it out of the folder, and add it with `files` if it holds no secret";
        throw badOption(option, `includes ${source}, but the host can read the image: ${fix}`);
      }
      this.#copyEntry(option, source, `${path}/${name}`);
    }
  }

  #addSymlink({ option, source, path }: FolderLink): void {
    // A dangling link, which `npm prune` can leave behind, behaves like a missing file.
    if (!existsSync(source)) return;
    const real = this.#inputs.realPath(option, source);
    const target = this.#copied.get(real);
    if (target !== undefined) {
      const bytes = Buffer.from(posix.relative(posix.dirname(path), target) || ".");
      this.#tree.add(option, path, { kind: "link", bytes });
    } else if (real.includes("/node_modules/.pnpm/")) {
      // The package's dependencies are next to it, so a copy would not find them.
      throw badOption(option, `includes ${source}, a link into a pnpm workspace: pack the output of \`pnpm deploy\``);
    } else if (PACKAGE_PATH.test(path) && existsSync(`${real}/package.json`)) this.#copyEntry(option, real, path);
    else throw badOption(option, `includes ${source}, a link to ${real} outside the image: replace it with a copy`);
  }
}
