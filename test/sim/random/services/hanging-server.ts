import type { SeededRandom } from "../../../../src/env/index.ts";
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { Caller } from "./caller.ts";
import type { CallPlan } from "./plan.ts";
import type { Server } from "./server.ts";
import type { ServiceRunContext } from "./stage.ts";

const CALL: CallPlan = { behavior: "reply", workMs: 1, pad: "", timeoutMs: 300 };
const CALLS = 24;
/** Three failures eject a server, and it gets two trials within `CALLS`. */
const LOST_MAX = 5;
/** Enough calls, half a second apart, for the longest pause before a trial. */
const RECOVERY_CALLS = 70;

/** Hangs the server that a caller prefers. It must get few calls, at any pace, and must be tried again once it has recovered. */
export async function expectHangingServerAvoided(
  { simulation, ledger }: ServiceRunContext,
  random: SeededRandom,
  caller: Caller,
  serverOn: (node: SimulatedNode) => Server,
): Promise<void> {
  const serverOfNextCall = async (pauseMs: number): Promise<SimulatedNode | undefined> => {
    const { call, ended } = caller.start(CALL);
    await ended;
    await simulation.sleep(pauseMs);
    return call.runs[0]?.server;
  };
  const victim = (await serverOfNextCall(0)) as SimulatedNode;
  const pauseMs = random.pick([50, 50, 1_500]);
  ledger.count("hanging-server");
  serverOn(victim).isHanging = true;
  let lost = 0;
  for (let left = CALLS; left > 0; left--) if ((await serverOfNextCall(pauseMs)) === victim) lost++;
  serverOn(victim).isHanging = false;
  if (lost > LOST_MAX) throw new RunViolation("call-outlier", `${victim.name} hung, but got ${lost} of ${CALLS} calls`);
  if (lost === 0) return;
  for (let left = RECOVERY_CALLS; left > 0; left--) if ((await serverOfNextCall(500)) === victim) return;
  throw new RunViolation("call-outlier", `${victim.name} recovered, but got none of ${RECOVERY_CALLS} calls`);
}
