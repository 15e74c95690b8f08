import { type AdmissionRule, TicketObjection, type TicketValidator } from "../../../../src/discovery/index.ts";
import { type Env, MosaikError } from "../../../../src/env/index.ts";
import type { PeerId } from "../../../../src/identity/index.ts";
import type { NetworkOptions, NetworkUpdate } from "../../../../src/network/index.ts";
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import type { Settings } from "./model.ts";
import { GUEST } from "./plan.ts";
import type { AccessStage } from "./stage.ts";

/** What one process of a member checks tickets with. */
interface Checks {
  readonly settings: Settings;
  readonly anybody: TicketValidator;
  readonly writer: TicketValidator;
}

/** A node that belongs to the network. Its configuration outlasts its processes, as a file does. */
export class Member {
  readonly name: string;
  /** The configuration for the next start or update. */
  settings: Settings;
  readonly #stage: AccessStage;
  readonly #onStarted: (member: Member) => void;
  #checks!: Checks;

  constructor(stage: AccessStage, name: string, settings: Settings, onStarted: (member: Member) => void) {
    this.#stage = stage;
    this.name = name;
    this.settings = settings;
    this.#onStarted = onStarted;
  }

  get node(): SimulatedNode {
    return this.#stage.simulation.node(this.name);
  }

  get peerId(): PeerId {
    return this.node.peerId;
  }

  get isUp(): boolean {
    return this.node.isUp;
  }

  /** Whether this member's program is shown the other one as a peer. */
  knows(other: Member): boolean {
    return this.isUp && this.node.network.discovery.get(other.peerId) !== undefined;
  }

  /** Starts a process. One that gets no ticket ends at once, and is started again each second, as a supervisor does. */
  async start(): Promise<void> {
    const { simulation } = this.#stage;
    for (;;) {
      try {
        if (simulation.nodes.some(({ name }) => name === this.name)) await this.node.restart();
        else await simulation.addNode(this.name);
        return this.#onStarted(this);
      } catch (error) {
        if (!MosaikError.is(error, "bad-option") || error.details.option !== "tickets") throw error;
      }
      await simulation.sleep(1_000);
    }
  }

  /** Called at the beginning of each process. */
  optionsAtStart(): NetworkOptions {
    const { secrets, hasTickets, isRequired } = this.settings;
    this.#stage.model.onStart(this.node, this.settings);
    this.#checks = this.#makeChecks();
    return {
      ...(secrets.length > 0 && { secret: secrets }),
      ...(hasTickets && { tickets: this.#ticketSource() }),
      ...(isRequired && { require: this.#rule() }),
    };
  }

  /** Changes the configuration, and calls `network.update` as soon as a process runs. A new list of revoked peers takes `update({})`. */
  async update(change: Partial<Settings>): Promise<void> {
    const { model, plan, simulation } = this.#stage;
    this.settings = { ...this.settings, ...change };
    await this.#inProcess(() => {
      const { settings } = this;
      simulation.trace.add(this.name, `updates ${Object.keys(change)}`);
      const hasOtherKeys = change.keys !== undefined && plan.keys !== "published";
      this.#checks = hasOtherKeys ? this.#makeChecks() : { ...this.#checks, settings };
      model.onUpdate(this.node, settings);
      return this.node.network.update({
        ...(change.secrets !== undefined && { secret: settings.secrets }),
        ...(change.hasTickets === true && { tickets: this.#ticketSource() }),
        ...((change.isRequired === true || hasOtherKeys) && { require: this.#rule() }),
      } satisfies NetworkUpdate);
    });
  }

  /** A validator for this process that follows its updates, and takes the time of the plan. */
  validator(kind: "anybody" | "writer"): TicketValidator {
    const { validatorMs, revokesBy } = this.#stage.plan;
    const { env } = this.node.machine;
    const check: TicketValidator["validate"] = (ticket, peer) => {
      if (revokesBy === "validator" && this.#isRevoked(peer.id)) throw new TicketObjection("its ticket is revoked");
      return this.#checks[kind].validate(ticket, peer);
    };
    return {
      class: this.#checks[kind].class,
      prepare: async () => this.#checks[kind].prepare?.(),
      validate: validatorMs === 0 ? check : (ticket, peer) => sleep(env, validatorMs).then(() => check(ticket, peer)),
    };
  }

  #rule(): AdmissionRule {
    const ticket = this.validator("anybody");
    return this.#stage.plan.revokesBy === "where" ? { ticket, where: ({ id }) => !this.#isRevoked(id) } : { ticket };
  }

  #isRevoked(peer: PeerId): boolean {
    return this.#checks.settings.revoked.includes(peer);
  }

  #makeChecks(): Checks {
    const { settings } = this;
    const { issuer } = this.#stage;
    const { env } = this.node.machine;
    const writer = issuer.validator(env, settings.keys, { role: "writer" });
    return { settings, anybody: issuer.validator(env, settings.keys), writer };
  }

  #ticketSource(): NonNullable<NetworkOptions["tickets"]> {
    const { issuer, count } = this.#stage;
    const { env } = this.node.machine;
    let calls = 0;
    return async (self) => {
      const ticket = await issuer.request(env, self, this.name === GUEST ? "reader" : "writer");
      if (calls++ > 0) count("renewal");
      return ticket;
    };
  }

  /** Runs the work in an event of the node, where validators see its clock. It begins again if the process dies, or the issuer refuses. */
  async #inProcess(work: () => Promise<void>): Promise<void> {
    const { simulation } = this.#stage;
    const { machine } = this.node;
    let isDone = false;
    let busyLife: number | undefined;
    const onFailure = (error: unknown): void => {
      if (!MosaikError.is(error, "bad-option") || error.details.option !== "tickets") simulation.world.fail(error);
      machine.env.after(1_000, () => {
        busyLife = undefined;
      });
    };
    const onDone = (): void => {
      isDone = true;
    };
    while (!isDone) {
      if (this.node.isUp && busyLife !== machine.life) {
        busyLife = machine.life;
        machine.env.after(0, () => void work().then(onDone, onFailure));
      }
      await simulation.sleep(50);
    }
  }
}

/** Waits on the clock of one process. The wait stops while the process is paused, and never ends if it dies. */
export function sleep(env: Env, ms: number): Promise<void> {
  return new Promise((resolve) => env.after(ms, resolve));
}
