/**
 * Deploys a service under load, with a script that knows nothing but `ready`.
 *
 *     npm run deploys [-- --times N] [--only PLAN]
 *
 * Each host is a separate network namespace, so this needs root and `ip` (Debian's iproute2).
 *
 * Exit codes: 0 no write was lost, no request failed, no job ran twice and no second group was ready; 1 otherwise; 2 wrong usage, or no namespaces on this host.
 *
 * It does ten rolling deploys of a three-member service, waiting only for `ready`. A plan either restarts each process
 * (`restart-memory`, `restart-disk`) or replaces its host with an empty one (`replace-memory`, `replace-disk`). Hosts
 * are network namespaces behind one DNS name, so the command needs root and `ip`.
 *
 * A client sends 80 writes a second. The test fails if a write is lost, duplicated or not acknowledged within 10 s, or
 * if a step takes over a minute. Steps of `replace-disk` take half a minute, because the old host keeps its vote until
 * `removeDeadAfterMs` has passed.
 *
 * The plan `autoscale` uses only `SIGTERM` and `ready`. It grows a service on disk from three members to ten, stops
 * seven together, and immediately does the rolling deploys. Then it stops all members together and starts them again.
 * The client also adds 8 jobs a second, which run for 1.5 s. Each job must start once and end as `done`, and requests
 * may fail only during the full stop.
 *
 * Two plans start enough new members to form a second group. In both, every member also writes ten times a second while
 * it is ready, as it would behind a load balancer. They fail if one of those writes is lost, or if members of two
 * incarnations are ever ready.
 *
 * - `overloaded` adds four members next to three that block for 500 ms at a time. The overload lasts until all four are
 *   ready, which may take 30 s.
 * - `late-routes` starts three members that reach only each other for four seconds. It then finishes the rollout by
 *   stopping the old members in turn.
 *
 * `blue-green` has the same checks, and runs once. It moves the service to a second StatefulSet by the procedure in
 * docs/operating/kubernetes.md. The sets cannot reach each other for the first 65 s, during which the service gains a
 * group, nor during the first attempt to stop the old set. Requests may fail only during that attempt.
 */
import { parseArgs } from "node:util";
import { autoscale } from "./autoscale.ts";
import { blueGreen } from "./blue-green.ts";
import { deploy, type Outcome } from "./deploy.ts";
import { whyNoMachines } from "./machines.ts";
import { lateRoutes, overloaded } from "./scale-ups.ts";

interface Plan {
  readonly name: string;
  readonly run: (times: number) => Promise<Outcome>;
  /** Set if `--times` does not apply. */
  readonly times?: number;
}

const PLANS: readonly Plan[] = [
  { name: "restart-memory", run: (times) => deploy({ isDurable: false, isReplacement: false }, times) },
  { name: "restart-disk", run: (times) => deploy({ isDurable: true, isReplacement: false }, times) },
  { name: "replace-memory", run: (times) => deploy({ isDurable: false, isReplacement: true }, times) },
  { name: "replace-disk", run: (times) => deploy({ isDurable: true, isReplacement: true }, times) },
  { name: "autoscale", run: autoscale },
  { name: "overloaded", run: overloaded },
  { name: "late-routes", run: lateRoutes },
  { name: "blue-green", run: blueGreen, times: 1 },
];

const NAMES = PLANS.map(({ name }) => name).join("|");
const USAGE = `usage: npm run deploys [-- --times N] [--only ${NAMES}]`;

function options(): { readonly times: number; readonly plans: readonly Plan[] } {
  const { values } = parseArgs({ options: { times: { type: "string", default: "10" }, only: { type: "string" } } });
  const times = Number(values.times);
  if (!(Number.isInteger(times) && times > 0)) throw new TypeError("--times is a whole number, 1 at least");
  const plans = PLANS.filter(({ name }) => values.only === undefined || values.only === name);
  if (plans.length === 0) throw new TypeError(`--only is one of ${NAMES}`);
  return { times, plans };
}

async function run(): Promise<number> {
  let wanted: ReturnType<typeof options>;
  try {
    wanted = options();
  } catch (error) {
    console.error(`${(error as Error).message}\n${USAGE}`);
    return 2;
  }
  const obstacle = whyNoMachines();
  if (obstacle !== undefined) {
    console.error(`no network namespaces can be made here: ${obstacle}`);
    return 2;
  }
  let isRight = true;
  for (const plan of wanted.plans) {
    try {
      const { acknowledged, slowestMs, problems } = await plan.run(wanted.times);
      for (const problem of problems) console.error(`${plan.name}: ${problem}`);
      const stats = `${acknowledged} writes were acknowledged, the slowest after ${slowestMs} ms`;
      console.log(`${plan.name}: ${plan.times ?? wanted.times} deploys; ${stats}; ${problems.length} problems`);
      isRight &&= problems.length === 0;
    } catch (cause) {
      console.error(`${plan.name}: ${(cause as Error).message}`);
      isRight = false;
    }
  }
  return isRight ? 0 : 1;
}

process.exit(await run());
