/** The node's side of a backup, for the operator socket and for the network. */
import type { JoinedMember } from "../groups/index.ts";

export interface BackupGroup {
  readonly name: string;
  readonly kind: "state" | "database";
}

export interface BackupListing {
  /** The network's name. */
  readonly network: string;
  readonly groups: readonly BackupGroup[];
}

export interface BackupSummary {
  readonly position: number;
  /** Set if the leader did not confirm that the backup is current. */
  readonly entriesLeftOut?: number;
}

/** The argument of `controlOutbox(node: OperatedNode, joined, request, signal)`, which validates it. */
export interface OutboxRequest {
  readonly action: "read" | "pause" | "resume";
  /** Identifies the backup, so that it ends only its own pause. */
  readonly id: string;
}

/** By `DATABASE/QUEUE`, a text that changes with each delivery of that outbox. */
export type DeliveryMarks = Readonly<Record<string, string>>;

export function backupGroupOf({ name, member }: JoinedMember): BackupGroup {
  return { name, kind: member.file === undefined ? "state" : "database" };
}

export async function* backUp(
  { name, member }: JoinedMember,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, BackupSummary & { readonly group: string }, void> {
  const { position, entriesLeftOut } = yield* member.export(signal);
  return { group: name, position, ...(entriesLeftOut === undefined ? {} : { entriesLeftOut }) };
}
