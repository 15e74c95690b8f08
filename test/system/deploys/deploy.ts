import type { Report } from "./client.ts";
import { ask, Cluster } from "./cluster.ts";

export type Outcome = Pick<Report, "acknowledged" | "slowestMs"> & { readonly problems: readonly string[] };

/** A kind of deploy, which changes one machine after the other. */
export interface Plan {
  readonly isDurable: boolean;
  /** A new machine with another address and an empty disk replaces each machine. Otherwise only the process restarts. */
  readonly isReplacement: boolean;
}

export const MEMBERS = 3;

/** Deploys one service so many times, while a client writes. */
export async function deploy(plan: Plan, times: number): Promise<Outcome> {
  await using cluster = new Cluster(plan);
  // All members start at once, as an orchestrator does it the first time.
  let members = await cluster.addMembers(MEMBERS, "the first start");
  const client = await cluster.startClient();
  for (let deploys = 1; deploys <= times; deploys++) members = await cluster.roll(members, `deploy ${deploys}`, plan);
  const report = (await ask(client, "end")) as Report;
  return { ...report, problems: problemsOf(report) };
}

/** The problems that a user of the service would notice. */
export function problemsOf({ acknowledged, failures, page }: Report): readonly string[] {
  const { upTo = 0, ahead = [], twice = 0 } = page ?? {};
  const held = upTo + ahead.length;
  if (held >= acknowledged && twice === 0) return failures;
  return [...failures, `of ${acknowledged} acknowledged writes ${held} are there, and ${twice} again`];
}
