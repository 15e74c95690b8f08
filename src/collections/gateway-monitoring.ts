import type { ProblemReporter } from "../env/index.ts";
import type { RemoteStats } from "./member/collections-member.ts";
import type { CollectionsState } from "./state/index.ts";

/** At the limit, sessions expire and open all the time, so the problem would otherwise flap. */
const LASTS_MS = 10_000;

/** The sessions of a group's remote clients. */
export type SessionNumbers = Readonly<{ count: number; bytes: number; isFull: boolean }>;

/** The totals of one member's gateways, as plain JSON. */
export interface GatewayNumbers extends Readonly<Omit<RemoteStats, "requests">> {
  readonly requests: number;
  /** Requests with a status other than 200. */
  readonly rejected: number;
}

/** The part of a group's overview that exists only on a member with a gateway. */
export function gatewayOverview(
  { requests: byStatus, ...others }: RemoteStats,
  { count, bytes, isFull }: SessionNumbers,
): { readonly gateway: GatewayNumbers; readonly sessions: SessionNumbers } {
  const requests = [...byStatus.values()].reduce((sum, one) => sum + one, 0);
  const rejected = requests - (byStatus.get(200) ?? 0);
  return { gateway: { ...others, requests, rejected }, sessions: { count, bytes, isFull } };
}

/** Called once per second while the member is online. */
export function checkSessions(group: string, { clients }: CollectionsState, problems: ProblemReporter): void {
  if (!clients.sessions.isFull) return;
  const text = `group \`${group}\` has no memory for more sessions, so the writes of new gateway clients fail with \`overloaded\``;
  problems.begin("sessions-full", "", `${text}: reuse clients instead of connecting for each call`, {
    lastsMs: LASTS_MS,
  });
}
