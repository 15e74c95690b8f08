/** Runs the core of `mosaik backup --all` against a simulated node. */
import { saveGroups } from "../../../src/backup/save/save-groups.ts";
import type { BackupSource } from "../../../src/backup/save/source.ts";
import type { GroupRegistry, JoinedMember } from "../../../src/groups/index.ts";
import { internalsOf } from "../../../src/network/index.ts";
import {
  backupGroupOf,
  type DeliveryMarks,
  type OperatedNode,
  type OperatorRequest,
  performTask,
} from "../../../src/operate/index.ts";
import type { Sim, SimNode } from "../../../src/sim/index.ts";

export type Backups = Readonly<Record<string, Uint8Array[]>>;
type Source = Pick<BackupSource, "controlOutbox" | "read">;

const membersOf = ({ network }: SimNode): readonly JoinedMember[] => (network.groups as GroupRegistry).members;

export function sourceOf(node: SimNode): Source {
  const { signal } = new AbortController();
  const perform = (request: OperatorRequest) => performTask(node.network as unknown as OperatedNode, request, signal);
  return {
    controlOutbox: async (group, outbox) =>
      (await perform({ task: "control-outbox", group, outbox }).next()).value as DeliveryMarks,
    read: (group) => perform({ task: "backup", group, knowsEmits: true }) as ReturnType<Source["read"]>,
  };
}

export async function collect(pieces: AsyncIterable<Uint8Array>): Promise<Uint8Array[]> {
  const all: Uint8Array[] = [];
  for await (const piece of pieces) all.push(Uint8Array.from(piece));
  return all;
}

/** @param afterSave - stands for the time that storing a group takes */
export async function backUpAll(
  sim: Sim,
  node: SimNode,
  { source = sourceOf(node), afterSave = (_group: string): Promise<unknown> => sim.sleep(1_500) } = {},
): Promise<Backups> {
  const { saved } = await saveGroups({
    env: internalsOf(node.network).env,
    source,
    groups: membersOf(node).map(backupGroupOf),
    async save({ name }, pieces) {
      const bytes = await collect(pieces);
      await afterSave(name);
      return [name, bytes] as const;
    },
  });
  return Object.fromEntries(saved);
}
