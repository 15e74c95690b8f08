import type { SeededRandom } from "../../../../src/env/index.ts";
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { Caller } from "./caller.ts";
import type { CallRecord } from "./ledger.ts";
import { type CallPlan, PATIENT_MS } from "./plan.ts";
import type { ServiceRunContext } from "./stage.ts";

/** How long a call without a deadline may outlive its server's host. */
const DEAD_HOST_MS = 20_000;
const CALL: CallPlan = { behavior: "reply", workMs: 100, pad: "", timeoutMs: PATIENT_MS };

export interface BlockScene {
  readonly stage: ServiceRunContext;
  readonly random: SeededRandom;
  /** On a node that serves nothing. */
  readonly caller: Caller;
  /** Starts the applications of a node that has restarted. */
  readonly onRestarted: (node: SimulatedNode) => void;
}

/** Longer than the keep-alive timeout. */
export function drawBlockMs(random: SeededRandom): number {
  return random.between(9_000, 20_000);
}

/** Each blocks one process of an otherwise healthy network, and checks the calls that are open meanwhile. */
export const BLOCKS: readonly ((scene: BlockScene) => Promise<void>)[] = [
  blockServer,
  blockCaller,
  blockCallerWhileServerStops,
  loseHostOfBlockedServer,
];

async function blockServer(scene: BlockScene): Promise<void> {
  const { call, server } = await startRunning(scene, CALL);
  await block(scene, server);
  await expectReplies(scene, [call], "its server was blocked");
}

/** The reply arrives before the call's deadline, which may pass during the block. Or the handler outlasts the keep-alive. */
async function blockCaller(scene: BlockScene): Promise<void> {
  const plan = scene.random.pick([{ timeoutMs: 2_000 }, { workMs: 15_000 }]);
  const { call } = await startRunning(scene, { ...CALL, ...plan });
  await block(scene, scene.caller.node);
  await expectReplies(scene, [call], "its caller was blocked");
}

/** The caller makes its calls before it has read that the server is gone. */
async function blockCallerWhileServerStops(scene: BlockScene): Promise<void> {
  const { stage, random, caller } = scene;
  const server = stage.simulation.node(random.pick(stage.plan.servers));
  const calls: CallRecord[] = [];
  caller.node.machine.env.after(0, () => {
    while (calls.length < 4) calls.push(caller.start(CALL).call);
  });
  caller.node.pause();
  if (random.chance(1, 2)) await server.close();
  server.exit();
  await server.restart();
  scene.onRestarted(server);
  await stage.simulation.sleep(random.between(2_000, 12_000));
  caller.node.resume();
  await stage.simulation.sleep(1);
  await expectReplies(scene, calls, "it was made after its server had stopped");
}

async function loseHostOfBlockedServer(scene: BlockScene): Promise<void> {
  const { stage, random } = scene;
  const { call, server } = await startRunning(scene, { ...CALL, timeoutMs: Number.POSITIVE_INFINITY });
  server.pause();
  await stage.simulation.sleep(random.pick([0, drawBlockMs(random)]));
  server.crash({ silent: true });
  // An idempotent call waits for another server, and there may be none.
  if (!call.service.idempotent || stage.plan.servers.length > 1) {
    await stage.simulation
      .until(() => call.ending !== undefined, DEAD_HOST_MS)
      .catch((cause: unknown) => {
        throw new RunViolation("call-ends", `call ${call.request.id} outlived the host of ${server.name}`, cause);
      });
  }
  await server.restart();
  scene.onRestarted(server);
}

async function startRunning({ stage, caller }: BlockScene, plan: CallPlan) {
  const { call } = caller.start(plan);
  await stage.simulation.until(() => call.runs.length > 0, 1_000, "the call to start");
  return { call, server: call.runs[0]?.server as SimulatedNode };
}

async function block({ stage, random }: BlockScene, node: SimulatedNode): Promise<void> {
  node.pause();
  await stage.simulation.sleep(drawBlockMs(random));
  node.resume();
}

async function expectReplies({ stage }: BlockScene, calls: readonly CallRecord[], what: string): Promise<void> {
  await stage.simulation.until(() => calls.every(({ ending }) => ending !== undefined), PATIENT_MS + 1_000);
  const failed = calls.find(({ ending }) => ending !== "ok");
  if (failed === undefined) return;
  throw new RunViolation("call-survives-block", `call ${failed.request.id} ended with ${failed.ending}: ${what}`);
}
