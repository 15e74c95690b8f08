import type { BackupListing, BackupSummary, DeliveryMarks, OutboxRequest } from "../../operate/index.ts";

/** The node that `mosaik backup` talks to. It reads one group at a time, but calls `controlOutbox` during a read. */
export interface BackupSource {
  /** The groups that the node has closed after it was chosen, and before it could list them. */
  readonly closedGroups?: readonly string[];
  /** Names the node for an operator. */
  readonly host?: string;
  list(): Promise<BackupListing>;
  /** Runs the node's `controlOutbox` for a group of the kind `state`. */
  controlOutbox(group: string, request: OutboxRequest): Promise<DeliveryMarks>;
  /** Yields a group's backup, whose content is fixed once the first byte has arrived. */
  read(group: string): AsyncGenerator<Uint8Array, BackupSummary, void>;
  /** Runs the node's `readRevision`. Undefined if the node cannot tell. */
  readRevision(group: string, intervalMs: number): Promise<string | undefined>;
  /**
   * Reports that the backups of these groups are stored.
   *
   * @param hasConflict - a different service writes to the same series
   */
  complete(groups: readonly string[], hasConflict?: boolean): Promise<void>;
}
