import { existsSync } from "node:fs";
import { posix } from "node:path";
import { badOption } from "../../env/index.ts";
import { type ElfLinking, readElf } from "./elf.ts";
import type { GuestTree } from "./guest-tree.ts";
import { type InputFiles, reading } from "./input-files.ts";

export const GUEST_NODE = "/usr/bin/node";
/** All shared libraries go here, wherever the build found them. */
export const GUEST_LIBRARIES = "/lib";

/** `LD_LIBRARY_PATH` is ignored, because the image must not depend on the environment of the build. */
const SYSTEM_FOLDERS = [
  ...["/usr/local/lib", "/lib/x86_64-linux-gnu", "/usr/lib/x86_64-linux-gnu"],
  ...["/lib64", "/usr/lib64", "/lib", "/usr/lib"],
];
/** Before version 2.34, glibc loads these when it first resolves a name, so no file lists them. */
const RESOLVER_LIBRARIES = ["libnss_files.so.2", "libnss_dns.so.2"];
const ORIGIN = /^\$(ORIGIN|\{ORIGIN\})/;

interface ElfFile extends ElfLinking {
  readonly source: string;
  readonly bytes: Buffer;
}

/**
 * Adds Node.js, and the shared libraries that it, native addons and executables from `files` need. Call it after those
 * files were copied.
 */
export function addNode(tree: GuestTree, inputs: InputFiles, path: string): void {
  const copied = [...tree.entries];
  const libraries = new SharedLibraries(tree, inputs);
  const node = readExecutable(inputs, "node", path);
  tree.add("node", GUEST_NODE, { kind: "executable", bytes: node.bytes });
  libraries.addFor("node", node, []);
  const libc = libcOf(node);
  if (libc === "libc.so.6") for (const name of RESOLVER_LIBRARIES) libraries.addIfFound("node", name, node, []);
  for (const [guestPath, { kind, bytes, source }] of copied) {
    const option = guestPath.startsWith("/app/") ? "app" : "files";
    if (source === undefined || !(guestPath.endsWith(".node") || (option === "files" && kind === "executable")))
      continue;
    const file = elfFile(option, source, bytes);
    // Packages ship addons for several platforms side by side, and load only the one that matches.
    if (file !== undefined && (option === "files" || (libcOf(file) ?? libc) === libc))
      libraries.addFor(option, file, []);
  }
}

export function readExecutable(inputs: InputFiles, option: string, path: string): ElfFile {
  const source = inputs.realPath(option, path);
  const file = elfFile(option, source, inputs.read(option, source));
  if (file === undefined) throw badOption(option, `must be a Linux executable for x86-64, but ${path} is not`);
  return file;
}

function elfFile(option: string, source: string, bytes: Buffer): ElfFile | undefined {
  const linking = reading(option, () => readElf(bytes));
  return linking && { ...linking, source, bytes };
}

function libcOf({ needed }: ElfLinking): string | undefined {
  return needed.find((name) => name.startsWith("libc."));
}

class SharedLibraries {
  readonly #tree: GuestTree;
  readonly #inputs: InputFiles;
  /** The local files that `app` and `files` brought into the image. */
  readonly #copied: ReadonlySet<string | undefined>;
  readonly #visited = new Set<string>();

  constructor(tree: GuestTree, inputs: InputFiles) {
    this.#tree = tree;
    this.#inputs = inputs;
    this.#copied = new Set([...tree.entries.values()].map(({ source }) => source));
  }

  /** @param inherited - the search path of the files that load this one */
  addFor(option: string, file: ElfFile, inherited: readonly string[]): void {
    if (this.#visited.has(file.source)) return;
    this.#visited.add(file.source);
    const loader = file.interpreter && posix.resolve("/", file.interpreter);
    if (loader && !this.#tree.entries.has(loader))
      this.#tree.add(option, loader, { kind: "executable", bytes: this.#inputs.read(option, loader) });
    for (const name of file.needed) {
      if (this.addIfFound(option, name, file, inherited)) continue;
      const fix = `install it, or add it with \`files\` as ${GUEST_LIBRARIES}/${posix.basename(name)}`;
      throw badOption(option, `includes ${file.source}, which needs the missing library ${name}: ${fix}`);
    }
  }

  addIfFound(option: string, name: string, user: ElfFile, inherited: readonly string[]): boolean {
    const path = posix.resolve(GUEST_LIBRARIES, name);
    const expand = (folder: string): string => folder.replace(ORIGIN, () => posix.dirname(user.source));
    const searchPath = [...user.searchPath.map(expand).filter(posix.isAbsolute), ...inherited];
    const present = this.#tree.entries.get(path);
    if (present !== undefined) {
      const library = present.source === undefined ? undefined : elfFile(option, present.source, present.bytes);
      if (library !== undefined) this.addFor(option, library, searchPath);
      return true;
    }
    for (const folder of [...searchPath, ...SYSTEM_FOLDERS]) {
      if (!existsSync(posix.resolve(folder, name))) continue;
      const source = this.#inputs.realPath(option, posix.resolve(folder, name));
      const library = elfFile(option, source, this.#inputs.read(option, source));
      if (library === undefined) continue;
      // A library that an addon finds relative to itself is already at the right place.
      const isRelative = user.searchPath.some((one) => ORIGIN.test(one) && expand(one) === folder);
      if (!(isRelative && this.#copied.has(source) && this.#copied.has(user.source)))
        this.#tree.add(option, path, { kind: "executable", bytes: library.bytes });
      this.addFor(option, library, searchPath);
      return true;
    }
    return false;
  }
}
