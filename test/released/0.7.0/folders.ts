// Real folders and nodes, because the CLI and `logStorage` do not use the simulator's disks.
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Network } from "../../../src/index.ts";
import type { Files } from "../0.5.0/replay.ts";

export function readFolder(folder: string): Files {
  const paths = readdirSync(folder, { recursive: true, encoding: "utf8" }).sort();
  const files = paths.filter((path) => statSync(join(folder, path)).isFile());
  return Object.fromEntries(files.map((path) => [path, Uint8Array.from(readFileSync(join(folder, path)))]));
}

/** Writes the files into a temporary folder, which exists while `use` runs. */
export async function withFolder<T>(files: Files, use: (folder: string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-"));
  try {
    for (const [path, bytes] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, path)), { recursive: true, mode: 0o700 });
      writeFileSync(join(folder, path), bytes, { mode: 0o600 });
    }
    return await use(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

export async function withNode<T>(dataDir: string, use: (network: Network) => Promise<T>): Promise<T> {
  const network = await Network.create("shop", { dataDir, nodeName: "ada", listen: "127.0.0.1:0", logger: false });
  return use(network).finally(() => network.close());
}
