// Records what a simulated node has stored, and starts today's code on it.
import { posix } from "node:path";
import type { Group, Network } from "../../src/index.ts";
import { FileDisk } from "../sim/disks/file-disk.ts";
import { Nodes } from "../support/groups/nodes.ts";
import { fromHex, hex } from "./recordings.ts";

export interface StoredNode {
  readonly identitySeed: string;
  readonly files: Readonly<Record<string, Uint8Array>>;
}

export function simulated<T>(run: (nodes: Nodes) => Promise<T>): Promise<T> {
  // A recording may take longer than the ten virtual minutes that a scenario gets.
  const nodes = new Nodes(1, {});
  return nodes.world.run(() => run(nodes));
}

/** Call it before `exportOf`, because an export takes a snapshot. */
export function copyOf({ files, identitySeed }: FileDisk): StoredNode {
  const paths = files.paths().filter((path) => files.bytes(path) !== undefined);
  const copies = paths.map((path) => [path, Uint8Array.from(files.bytes(path) as Buffer)]);
  return { identitySeed: hex(identitySeed), files: Object.fromEntries(copies) };
}

/** Drops the files whose path includes `text`. */
export function withoutFiles<T extends StoredNode>(node: T, text: string): T {
  return { ...node, files: Object.fromEntries(Object.entries(node.files).filter(([path]) => !path.includes(text))) };
}

export async function exportOf(group: Pick<Group, "export">): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of group.export()) chunks.push(chunk);
  return Uint8Array.from(Buffer.concat(chunks));
}

export function restart(nodes: Nodes, { identitySeed, files }: StoredNode): Promise<Network> {
  const disk = new FileDisk(nodes.world.random.fork("disk"));
  const folders = Object.keys(files).map(posix.dirname);
  for (const folder of new Set(["/data/groups", ...folders.map(posix.dirname), ...folders])) disk.files.furnish(folder);
  for (const [path, content] of Object.entries(files)) disk.files.place(path, content);
  return nodes.start("ada", { disk, identitySeed: fromHex(identitySeed), hasUnseenHistory: true });
}
