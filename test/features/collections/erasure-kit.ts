import type { CollectionGroup } from "../../../src/index.ts";
import { defineList } from "../../compat/builds/builds.ts";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import type { NodeOptions, Nodes } from "../../support/groups/nodes.ts";

export const EMAIL = "erase-me@example.com";
export const Waiting = defineList<string>("waiting");

export interface Member {
  readonly group: CollectionGroup;
  /** True if one of the member's files has the address. */
  hasEmail(): boolean;
}

/** Starts a node on simulated files, and joins it to the group. */
export async function start(nodes: Nodes, name: string, role: object, node: NodeOptions = {}): Promise<Member> {
  const disk = new FileDisk(nodes.world.random.fork(name));
  const group = (await nodes.start(name, { ...node, disk })).collections.join("shop", { expect: 1, ...role });
  return { group, hasEmail: () => disk.files.paths().some((path) => disk.files.bytes(path)?.includes(EMAIL)) };
}

/** Pushes the address, and takes it again. */
export async function pushAndPop({ group }: Member): Promise<void> {
  await group.collection(Waiting).push(EMAIL);
  await group.collection(Waiting).pop();
}

/** The members that have warned of unconfirmed answers. */
export function warned(nodes: Nodes): string[] {
  return nodes.log.filter(({ message }) => message.includes("keeps taken items")).map(({ node }) => node);
}
