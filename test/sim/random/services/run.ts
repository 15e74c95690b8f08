import { LIMITS, type SeededRandom } from "../../../../src/env/index.ts";
import { type RunReport, verdictOf } from "../../../../src/sim/report.ts";
import { type SimulatedNode, Simulation } from "../../../../src/sim/simulation.ts";
import { forbidFalseProblems } from "../../invariants/false-problems.ts";
import { RunViolation } from "../../invariants/index.ts";
import { WORLD_EPISODES, withMortal, withVictim } from "../nodes/episodes.ts";
import type { Episode } from "../nodes/scene.ts";
import { runStorm } from "../nodes/storm.ts";
import { PendingCalls } from "../nodes/waits.ts";
import { FAULTS } from "../streams/plan.ts";
import { BLOCKS, drawBlockMs } from "./blocks.ts";
import { Caller } from "./caller.ts";
import { expectHangingServerAvoided } from "./hanging-server.ts";
import { CallLedger } from "./ledger.ts";
import { type CallPlan, drawServicePlan, PATIENT_MS, SERVICES } from "./plan.ts";
import { Server } from "./server.ts";
import type { ServiceRunContext } from "./stage.ts";

const HEAL_MS = 60_000;
/** Longer than it takes the keep-alive to detect a connection that a fault left half-open. */
const SETTLE_MS = 15_000;
const CALM_MS = 1_500;
const PROBE: CallPlan = { behavior: "reply", workMs: 100, pad: "", timeoutMs: PATIENT_MS };

export interface ServiceRunReport extends RunReport {
  /** How often calls ended in each way, were repeated, found a server at capacity, and so on. */
  readonly calls: Readonly<Record<string, number>>;
}

/** Runs servers and callers on whole nodes, under faults or a rolling restart. Afterwards, every call must succeed again. */
export async function runServices(
  seed: number,
  { keepTrace }: { readonly keepTrace?: boolean } = {},
): Promise<ServiceRunReport> {
  const simulation = new Simulation({ seed, keepTrace });
  forbidFalseProblems(simulation);
  const run = new ServiceRun(simulation);
  const verdict = await simulation.world
    .run(() => run.play())
    .then(
      () => verdictOf(false, undefined),
      (cause: unknown) => verdictOf(true, cause),
    );
  const { operations, effects } = run.stage.ledger;
  return { ...simulation.report(verdict, operations, []), calls: effects };
}

class ServiceRun {
  readonly stage: ServiceRunContext;
  readonly #random: SeededRandom;
  readonly #servers = new Map<SimulatedNode, readonly Server[]>();
  readonly #callers = new Map<SimulatedNode, readonly Caller[]>();

  constructor(simulation: Simulation) {
    const plan = drawServicePlan(simulation.random.fork("service-plan"));
    this.#random = simulation.random.fork("services");
    this.stage = {
      simulation,
      plan,
      ledger: new CallLedger(simulation),
      waits: new PendingCalls((ms) => simulation.sleep(ms)),
      random: simulation.random.fork("service-programs"),
      isCalm: plan.isRolling,
      isOver: false,
    };
  }

  async play(): Promise<void> {
    const { simulation, plan, waits } = this.stage;
    for (const name of new Set([...plan.servers, ...plan.callers])) await simulation.addNode(name);
    for (const node of simulation.nodes) this.#start(node);
    await (plan.isRolling ? this.#rollServers() : this.#sufferFaults());
    await this.#stopLoops();
    await this.#expectRecovery();
    if (!plan.isRolling) await this.#expectBlockSurvived();
    for (const caller of this.#allCallers) await this.#expectNoLeak(caller);
    if (plan.servers.length > 1) await this.#hangServer();
    // Overloading a larger server takes too many calls.
    if (plan.concurrency <= 2) await this.#expectOverloadSurvived();
    this.stage.isOver = false;
    for (const caller of this.#allCallers) this.#runLoops(caller);
    await simulation.sleep(CALM_MS);
    // The networks close while calls are in flight.
    this.stage.ledger.onShutdown();
    this.stage.isOver = true;
    for (const node of simulation.nodes) void waits.watch(node, "network.close", node.network.close());
    await simulation.sleep(10_000);
    waits.check();
  }

  get #allCallers(): readonly Caller[] {
    return [...this.#callers.values()].flat();
  }

  #start(node: SimulatedNode): void {
    const { plan, simulation } = this.stage;
    void node.network.closed.then((cause) => {
      if (cause !== undefined) simulation.world.fail(new RunViolation("no-bug", `${node.name} ended`, cause));
    });
    if (plan.servers.includes(node.name)) this.#serve(node);
    if (!plan.callers.includes(node.name)) return;
    const callers = SERVICES.map((service) => new Caller(this.stage, node, service));
    this.#callers.set(node, callers);
    for (const caller of callers) this.#runLoops(caller);
  }

  #serve(node: SimulatedNode): void {
    const servers = SERVICES.map((service) => new Server(this.stage, node, service));
    this.#servers.set(node, servers);
  }

  #runLoops(caller: Caller): void {
    caller.run().catch((error: unknown) => this.stage.simulation.world.fail(error));
  }

  #sufferFaults(): Promise<void> {
    const { simulation, plan } = this.stage;
    const graceful: Episode = (scene) => withMortal(scene, (node) => this.#restartGracefully(node));
    const chase: Episode = () => this.#chaseCall();
    const block: Episode = (scene) => withVictim(scene, (node) => this.#block(node));
    return runStorm({
      simulation,
      random: this.#random,
      episodes: [...FAULTS.map((kind) => WORLD_EPISODES[kind]), graceful, graceful, chase, chase, block],
      nodes: simulation.nodes.map(({ name }) => name),
      durationMs: plan.faultsMs,
      onRestarted: (node) => this.#start(node),
    });
  }

  async #block(node: SimulatedNode): Promise<void> {
    node.pause();
    await this.stage.simulation.sleep(drawBlockMs(this.#random));
    node.resume();
    this.stage.ledger.count("blocked");
  }

  async #expectBlockSurvived(): Promise<void> {
    const { stage } = this;
    const { simulation, plan, ledger } = stage;
    const random = this.#random;
    const caller = random.pick(this.#allCallers.filter(({ node }) => !plan.servers.includes(node.name)));
    stage.isCalm = false;
    await random.pick(BLOCKS)({ stage, random, caller, onRestarted: (node) => this.#start(node) });
    await simulation.until(() => ledger.isIdle, HEAL_MS, "all calls and handlers to end");
    // Other clients may still have a link to the previous process of a server.
    await simulation.sleep(LIMITS.keepAliveTimeoutMs + LIMITS.keepAliveIntervalMs);
    await this.#expectRecovery();
  }

  async #hangServer(): Promise<void> {
    const caller = this.#random.pick(this.#allCallers);
    const serverOn = (node: SimulatedNode): Server =>
      this.#servers.get(node)?.[SERVICES.indexOf(caller.service)] as Server;
    await expectHangingServerAvoided(this.stage, this.#random, caller, serverOn);
  }

  /** Resets the link of one slow call each time it starts. Random faults almost never hit the same call four times. */
  async #chaseCall(): Promise<void> {
    const { simulation } = this.stage;
    const caller = this.#random.pick(this.#allCallers);
    if (!caller.isActive || caller.node.isPaused) return;
    const { call } = caller.start({ ...PROBE, timeoutMs: 5_000 });
    for (let resets = 0; call.ending === undefined && caller.isAlive; await simulation.sleep(20)) {
      const run = call.runs[resets];
      if (run === undefined) continue;
      resets++;
      simulation.breakConnections("reset", caller.node, run.server);
    }
  }

  async #rollServers(): Promise<void> {
    const { simulation, plan } = this.stage;
    const untilUs = simulation.world.nowUs + plan.faultsMs * 1_000;
    while (simulation.world.nowUs < untilUs) {
      for (const name of plan.servers) {
        await simulation.sleep(this.#random.between(100, 1_500));
        await this.#restartGracefully(simulation.node(name));
      }
    }
  }

  /** Closes and restarts either the whole process, or only its services. */
  async #restartGracefully(node: SimulatedNode): Promise<void> {
    const { simulation } = this.stage;
    const servers = this.#random.chance(1, 3) ? this.#servers.get(node) : undefined;
    const downMs = this.#random.pick([0, this.#random.between(1, 1_000)]);
    for (const caller of this.#allCallers) if (caller.isAlive) caller.burst();
    await simulation.sleep(1);
    if (servers === undefined) {
      for (const caller of this.#callers.get(node) ?? []) caller.isStopped = true;
      await this.#expectEnd(`network.close of ${node.name}`, node.close());
      node.exit();
      await simulation.sleep(downMs);
      await node.restart();
      this.#start(node);
    } else {
      const closing = Promise.all(servers.map((server) => server.close()));
      // Without a pause, the new servers start while the old ones are still draining.
      if (downMs === 0) this.#serve(node);
      await this.#expectEnd(`server.close of ${node.name}`, closing);
      await simulation.sleep(downMs);
      if (downMs > 0) this.#serve(node);
    }
    simulation.faults.count("close");
  }

  async #expectEnd(what: string, closing: Promise<unknown>): Promise<void> {
    const { world } = this.stage.simulation;
    const fail = (): void => world.fail(new RunViolation("waits-end", `${what} did not end within ${HEAL_MS} ms`));
    const timer = world.env("sim").after(HEAL_MS, fail);
    await closing;
    timer.cancel();
  }

  /** Waits until the last call is over, and its handler too. */
  async #stopLoops(): Promise<void> {
    const { simulation, plan, ledger } = this.stage;
    simulation.trace.add("sim", "the faults are over");
    this.stage.isOver = true;
    await simulation.sleep(plan.isRolling ? 500 : SETTLE_MS);
    await simulation.until(() => ledger.isIdle, HEAL_MS, "all calls and handlers to end");
    // A client counts an abandoned call as open until the server reports that its handler has returned.
    await simulation.sleep(1_100);
  }

  async #expectRecovery(): Promise<void> {
    const { simulation, plan } = this.stage;
    const lacking = (): readonly Caller[] =>
      this.#allCallers.filter(({ serverCount }) => serverCount !== plan.servers.length);
    try {
      await simulation.until(() => lacking().length === 0, HEAL_MS);
    } catch (cause) {
      const texts = lacking().map(({ node, service, serverCount }) => {
        return `${node.name} has ${serverCount} for ${service.definition.name}`;
      });
      throw new RunViolation("call-progress", `of ${plan.servers.length} servers, ${texts.join(", ")}`, cause);
    }
    this.stage.isCalm = true;
  }

  /** Offers one server twice its capacity for five seconds, and checks the calls of the third and fourth. */
  async #expectOverloadSurvived(): Promise<void> {
    const { simulation, plan } = this.stage;
    const caller = this.#random.pick(this.#allCallers);
    const perSecond = (2 * plan.concurrency * 1_000) / PROBE.workMs;
    const calls: ReturnType<Caller["start"]>[] = [];
    while (calls.length < 5 * perSecond) {
      calls.push(caller.start({ ...PROBE, timeoutMs: 1_000, to: plan.servers[0] }));
      await simulation.sleep(1_000 / perSecond);
    }
    await Promise.all(calls.map(({ ended }) => ended));
    const endings = calls.slice(2 * perSecond, 4 * perSecond).map(({ call }) => call.ending);
    const answered = endings.filter((ending) => ending === "ok").length;
    if (answered < 0.8 * perSecond || endings.some((ending) => ending !== "ok" && ending !== "no-server"))
      throw new RunViolation(
        "call-overload",
        `${answered} of ${endings.length} calls succeeded: ${[...new Set(endings)]}`,
      );
  }

  /** A slot that leaked on a server delays one of these calls. A call that a client still counts as open makes it avoid that server. */
  async #expectNoLeak(caller: Caller): Promise<void> {
    const { servers, concurrency } = this.stage.plan;
    const runsOf = async (count: number) => {
      const calls = Array.from({ length: count }, () => caller.start(PROBE));
      await Promise.all(calls.map(({ ended }) => ended));
      return calls.flatMap(({ call }) => call.runs);
    };
    const who = `${caller.node.name} (${caller.service.definition.name})`;
    // A server that failed during the faults may still be ejected, until a call succeeds there.
    await Promise.all(servers.map((to) => caller.start({ ...PROBE, to }).ended));
    const used = new Set((await runsOf(servers.length)).map(({ server }) => server));
    if (used.size < servers.length)
      throw new RunViolation("call-leaks", `${who} spread ${servers.length} calls over ${used.size} idle servers`);
    const startsUs = (await runsOf(servers.length * concurrency)).map(({ startUs }) => startUs);
    if (Math.max(...startsUs) - Math.min(...startsUs) >= PROBE.workMs * 1_000)
      throw new RunViolation("call-leaks", `${who} could not run ${concurrency} calls on each idle server`);
  }
}
