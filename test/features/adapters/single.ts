import { collectionsMachine } from "../../../src/collections/index.ts";
import { attachRuntime, runtimeOf } from "../../../src/groups/index.ts";
import { type CollectionGroup, Network } from "../../../src/index.ts";

const OPTIONS = { listen: "127.0.0.1:0", logger: false } as const;

export type OpenGroup = AsyncDisposable & { readonly group: CollectionGroup };

/** A group with one member, which is online. */
export async function single(dataDir?: string): Promise<OpenGroup> {
  const network = await Network.create("adapters", { ...OPTIONS, dataDir });
  const group = network.collections.join("web", { expect: 1 });
  await group.when.online();
  return { group, [Symbol.asyncDispose]: () => network.close() };
}

/** A group that has only the operations of 0.2.0, because its other member is at version 1. */
export async function upgrading(): Promise<OpenGroup> {
  const machine = attachRuntime({ ...collectionsMachine() }, { ...runtimeOf(collectionsMachine()), version: 1 });
  const older = await Network.create("adapters", OPTIONS);
  const newer = await Network.create("adapters", { ...OPTIONS, bootstrap: older.status().addresses });
  older.groups.join("web", { machine, expect: 2 });
  const group = newer.collections.join("web", { expect: 2 });
  await group.when.online();
  return { group, [Symbol.asyncDispose]: async () => void (await Promise.all([older.close(), newer.close()])) };
}
