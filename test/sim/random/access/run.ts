import { type RunReport, verdictOf } from "../../../../src/sim/report.ts";
import { Simulation } from "../../../../src/sim/simulation.ts";
import { forbidFalseProblems } from "../../invariants/false-problems.ts";
import { OPERATOR_ACTS, type OperatorScene, requireTickets } from "./acts.ts";
import { HAND_ADDRESS, HandPeer } from "./hand-peer.ts";
import { Issuer } from "./issuer.ts";
import { Load } from "./load.ts";
import { Member } from "./member.ts";
import { AccessModel, type Settings } from "./model.ts";
import { drawAccessPlan, GUEST, NEWCOMER, OLD_SECRET, STRANGER, VOTERS } from "./plan.ts";
import { type AccessStage, EFFECTS, type Effect, expectWithin } from "./stage.ts";
import { Storm } from "./storm.ts";
import { Stranger } from "./unauthenticated-peers.ts";
import { Wiretap } from "./wiretap.ts";

/** Once all faults are over, all members know each other within this time: 5 s for a renewal, 30 s of back-off, and two dials of 5 s. */
const RETURN_MS = 45_000;
/** Values and commands flow within this time after that. A consumer that the rule of a stream has refused waits for up to a minute. */
const SERVICE_MS = { usual: 15_000, withStreamRule: 60_000 };
const VIRTUAL_MS_MAX = 500_000;

export interface AccessRunReport extends RunReport {
  readonly values: {
    readonly sent: number;
    readonly received: number;
    readonly returnMs: number;
    readonly serviceMs: number;
  };
}

/** Runs members and outsiders while an operator changes tickets, rules, keys and secrets. Then all faults end, and all members must be admitted. */
export async function runAccess(
  seed: number,
  { keepTrace }: { readonly keepTrace?: boolean } = {},
): Promise<AccessRunReport> {
  const simulation = new Simulation({ seed, keepTrace, virtualMsMax: VIRTUAL_MS_MAX });
  const run = new AccessRun(simulation);
  forbidFalseProblems(simulation, ({ peerId }) => (run.stage.lockedOut.has(peerId) ? ["calls-failing"] : []));
  let cause: unknown;
  let hasFailed = false;
  try {
    await simulation.world.run(() => run.play());
  } catch (failure) {
    cause = failure;
    hasFailed = true;
  }
  const report = simulation.report(verdictOf(hasFailed, cause), run.load.operations, run.stage.plan.faults);
  return { ...report, faults: { ...report.faults, ...run.effects }, values: { ...run.load.values, ...run.times } };
}

class AccessRun {
  readonly stage: AccessStage;
  readonly load: Load;
  readonly effects = Object.fromEntries(EFFECTS.map((effect) => [effect, 0])) as Record<Effect, number>;
  /** How long after the faults all members knew each other, and how long after them all were served. */
  readonly times = { returnMs: 0, serviceMs: 0 };
  readonly #wiretap: Wiretap;
  readonly #members: Member[] = [];

  constructor(simulation: Simulation) {
    const plan = drawAccessPlan(simulation.random.fork("access-plan"));
    const count = (effect: Effect): void => void this.effects[effect]++;
    const model = new AccessModel(simulation, plan);
    const issuer = new Issuer(simulation, plan, model, count);
    this.stage = {
      simulation,
      plan,
      random: simulation.random.fork("access"),
      issuer,
      model,
      count,
      spared: new Set(),
      lockedOut: new Set(),
    };
    this.load = new Load(this.stage);
    this.#wiretap = new Wiretap(this.stage);
    const memberOf = (name: string): Member | undefined => this.#members.find((member) => member.name === name);
    simulation.optionsAtStart = ({ name, address }) => ({
      bootstrap: this.#bootstrapOf(name).filter((other) => other !== address),
      ...memberOf(name)?.optionsAtStart(),
    });
    simulation.onTransport = (node, transport) => memberOf(node.name) && this.#wiretap.attach(node, transport);
  }

  async play(): Promise<void> {
    const { simulation, plan, spared } = this.stage;
    simulation.trace.add("sim", `plans ${JSON.stringify(plan)}`);
    await this.#gather();
    await this.#form();
    if (plan.faults.length === 0) for (const { peerId } of this.#members) spared.add(peerId);
    const storm = new Storm(this.stage, this.#members);
    const storming = storm.run();
    this.load.run().catch((error: unknown) => simulation.world.fail(error));
    const addNewcomer = (): Promise<Member> => this.#add(NEWCOMER, (this.#members[0] as Member).settings);
    const scene: OperatorScene = { stage: this.stage, members: this.#members, addNewcomer };
    if (plan.isRuleLate) await requireTickets(scene);
    for (const act of plan.acts) {
      simulation.trace.add("sim", `${act} begins`);
      await OPERATOR_ACTS[act](scene);
    }
    storm.end();
    await storming;
    simulation.trace.add("sim", "all heals");
    await this.#expectAllIn();
    await this.load.finish();
    if (plan.hasGroup) await this.load.serveWithBareMajority();
  }

  async #gather(): Promise<void> {
    const { plan, random } = this.stage;
    const secrets = plan.hasSecret ? [OLD_SECRET] : [];
    const settings = { secrets, hasTickets: !plan.isRuleLate, isRequired: !plan.isRuleLate, keys: [0], revoked: [] };
    for (const name of [...VOTERS, GUEST]) await this.#add(name, settings);
    if (plan.stranger !== undefined) {
      const stranger = new Stranger(this.stage, plan.stranger);
      this.#wiretap.forgeries.set(stranger.peerId, plan.stranger);
      await stranger.start(random.pick(this.#members).peerId);
    }
    if (plan.hand !== undefined) {
      const hand = new HandPeer(this.stage, [...this.#members], plan.hand);
      this.#wiretap.forgeries.set(hand.peerId, plan.hand);
      await hand.start();
    }
  }

  /** An outsider at a bootstrap address may never answer, and the group waits until the operator removes that address. */
  async #form(): Promise<void> {
    const { simulation } = this.stage;
    const { name, network, address } = (this.#members[1] as Member).node;
    const listAs = (one: string): Promise<void> =>
      network.update({ bootstrap: this.#bootstrapOf(one).filter((other) => other !== address) });
    await simulation.sleep(5_000);
    await listAs(GUEST);
    await this.#expectAllIn();
    await listAs(name);
  }

  /** Members know the addresses of the voters. One of them also dials the outsiders, and the full-node outsider dials the producer. */
  #bootstrapOf(name: string): readonly string[] {
    const { simulation, plan } = this.stage;
    if (name === STRANGER) return [simulation.addressOf(0)];
    const voters = VOTERS.map((_, place) => simulation.addressOf(place));
    if (name !== VOTERS[1]) return voters;
    const whole = plan.stranger === undefined ? [] : [simulation.addressOf(VOTERS.length + 1)];
    return [...voters, ...whole, ...(plan.hand === undefined ? [] : [HAND_ADDRESS])];
  }

  async #add(name: string, settings: Settings): Promise<Member> {
    const member = new Member(this.stage, name, settings, (started) => this.load.begin(started));
    this.#members.push(member);
    await member.start();
    return member;
  }

  async #expectAllIn(): Promise<void> {
    const { world } = this.stage.simulation;
    const sinceUs = world.nowUs;
    const members = this.#members;
    await expectWithin(this.stage, "access-returns", RETURN_MS, () =>
      members.flatMap((one) =>
        members.flatMap((two) => (one === two || one.knows(two) ? [] : [`${one.name} does not know ${two.name}`])),
      ),
    );
    this.times.returnMs = Math.floor((world.nowUs - sinceUs) / 1_000);
    const serviceMs = this.stage.plan.hasStreamRule ? SERVICE_MS.withStreamRule : SERVICE_MS.usual;
    await expectWithin(this.stage, "access-returns", serviceMs, () => this.load.serve(members, sinceUs));
    this.times.serviceMs = Math.floor((world.nowUs - sinceUs) / 1_000);
  }
}
