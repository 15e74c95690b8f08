// The safety argument is in docs/internals/gateway.md, "Renewals on a member that is behind".
import type { LeaseName, SessionRenewal } from "../member/renewal-checks.ts";
import type { Operation } from "../state/index.ts";
import type { RemoteHost } from "./host.ts";

/** The gateway sends its own command after this share of the lease, and then asks the voters at the same interval. */
const ASK_PART = 1 / 20;

export type IsHeld = (lease: LeaseName) => boolean;

/** What a client's renewal would extend. */
export interface RenewedLeases {
  /** The shortest lease. */
  readonly leaseMs: number;
  /** From the replica, before the renewal was sent, so a voter that lacks one has seen it end. */
  readonly leases: readonly LeaseName[];
  /** For jobs: renews their worker. */
  readonly operations?: readonly Operation[];
  /** For locks: their session. */
  readonly session?: SessionRenewal;
}

/**
 * Sends a client's renewal, and waits until the replica has applied it or a voter has confirmed it.
 *
 * @returns undefined if the replica was first
 * @throws `group-offline` if the member is behind and there is nothing to confirm, so that the client tries elsewhere
 */
export async function renewLeases(
  host: RemoteHost,
  renew: () => Promise<unknown>,
  { leaseMs, leases, operations = [], session }: RenewedLeases,
): Promise<IsHeld | undefined> {
  const { env, member, group } = host;
  const { checks, send } = member.queues.options;
  if (leases.length === 0 && group.state !== "online") throw host.notOnline();
  const applied = renew();
  if (checks === undefined || leases.length === 0) return applied.then(() => undefined);
  const intervalMs = leaseMs * ASK_PART;
  let stop = (): void => {};
  try {
    return await new Promise<IsHeld | undefined>((resolve, reject) => {
      applied.then(() => resolve(undefined), reject);
      const onSent = (call: number): void => {
        stop = checks.start({ call, session, leases: () => leases, onConfirmed: resolve }, intervalMs);
      };
      // If this command fails, `applied` still ends the wait.
      const timer = env.after(intervalMs, () => void send(operations, { timeoutMs: leaseMs, onSent }).catch(() => {}));
      stop = () => timer.cancel();
    });
  } finally {
    stop();
  }
}
