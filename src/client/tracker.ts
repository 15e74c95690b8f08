import type { ClientConnection } from "./connection.ts";
import type { RemoteDraft } from "./draft.ts";
import type { WriteTarget } from "./key-order.ts";
import type { RemoteOn } from "./types.ts";
import type { ClientEnv } from "./waits.ts";

/**
 * Tracks plain reads inside a transaction's callback. That takes the context of a call, which only Node provides: see
 * `node/read-tracker.ts`.
 */
export interface ReadTracker {
  /** Calls `run`, and appends to `checks` when it has ended. */
  run(connection: ClientConnection, draft: RemoteDraft, checks: unknown[], run: (on: RemoteOn) => unknown): unknown;
  /** @returns undefined unless this is a read that a running callback tracks */
  read(name: string, method: string, input: readonly unknown[]): Promise<unknown> | undefined;
  onWrite(targets: readonly WriteTarget[]): void;
}

export type TrackingEnv = ClientEnv & { readonly tracker?: ReadTracker };

export function trackerOf({ env }: { readonly env: TrackingEnv }): ReadTracker | undefined {
  return env.tracker;
}
