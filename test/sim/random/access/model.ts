import type { PeerId } from "../../../../src/identity/index.ts";
import type { SimulatedNode, Simulation } from "../../../../src/sim/simulation.ts";
import { type AccessPlan, JUMP_MS_MAX } from "./plan.ts";

// The times are those of the manual. They are not imported, so that a change of the product's limits fails here.
/** A member acts on an update, or on the end of a grace, within this time. The rest above a second is for the turn in which it does so. */
const ACTS_WITHIN_MS = 1_010;
const GRACE_MS = 30_000;
const SECRET_CUT_MS = 30_000;
/** A ticket of an unknown key is refused within this time, if the key server answers. */
const KEYS_FETCHED_MS = 5_000;

/** The configuration of a member. */
export interface Settings {
  readonly secrets: readonly string[];
  readonly hasTickets: boolean;
  readonly isRequired: boolean;
  /** The numbers of the trusted keys, unless a key server tells them. */
  readonly keys: readonly number[];
  readonly revoked: readonly PeerId[];
}

/** Why a member must tell a peer nothing. */
export type Exclusion = "stranger" | "lapse" | "revocation" | "withdrawn-key" | "forgotten-secret";

/** One process of a member. */
interface Process {
  readonly startMs: number;
  /** The oldest comes first. */
  readonly history: { readonly settings: Settings; untilMs: number }[];
  /** After a pause or a jump of its clock, the process may act by an older state for a moment. */
  excuse: { readonly untilMs: number; readonly lateMs: number };
}

/** Says who may hear from whom. It knows what the issuer signed and what the operator configured, and asks the product nothing. */
export class AccessModel {
  readonly #simulation: Simulation;
  readonly #plan: AccessPlan;
  readonly #epochMs: number;
  readonly #processes = new Map<SimulatedNode, Process>();
  /** By peer and key, the end of its latest genuine ticket. */
  readonly #ends = new Map<PeerId, Map<number, number>>();
  /** All secrets that each peer ever had. */
  readonly #secrets = new Map<PeerId, Set<string>>();
  readonly #withForeignKey = new Set<PeerId>();
  #keyServerUpSinceMs = 0;

  constructor(simulation: Simulation, plan: AccessPlan) {
    this.#simulation = simulation;
    this.#plan = plan;
    this.#epochMs = simulation.world.env("sim").clock.wallMs();
  }

  onIssued(peer: PeerId, key: number, expiresMs: number): void {
    const ends = this.#ends.get(peer) ?? new Map<number, number>();
    const endMs = expiresMs - this.#epochMs + this.#plan.toleranceMs;
    this.#ends.set(peer, ends.set(key, Math.max(endMs, ends.get(key) ?? endMs)));
  }

  onForeignKey(peer: PeerId): void {
    this.#withForeignKey.add(peer);
  }

  onKeyServer(isUp: boolean): void {
    this.#keyServerUpSinceMs = isUp ? this.#nowMs : Number.POSITIVE_INFINITY;
  }

  onSecrets(peer: PeerId, secrets: readonly string[]): void {
    this.#secrets.set(peer, new Set([...(this.#secrets.get(peer) ?? []), ...secrets]));
  }

  onStart(node: SimulatedNode, settings: Settings): void {
    this.#processes.set(node, { startMs: this.#nowMs, history: [], excuse: { untilMs: 0, lateMs: 0 } });
    this.onUpdate(node, settings);
  }

  onUpdate(node: SimulatedNode, settings: Settings): void {
    const { history } = this.#processOf(node);
    const last = history.at(-1);
    if (last !== undefined) last.untilMs = this.#nowMs;
    history.push({ settings, untilMs: Number.POSITIVE_INFINITY });
    this.onSecrets(node.peerId, settings.secrets);
  }

  /** Called when a member goes on after a pause of this length, or its clock jumps ahead by it. */
  onTimeSkipped(node: SimulatedNode, ms: number): void {
    const running = this.#processOf(node);
    running.excuse = { untilMs: this.#nowMs + ACTS_WITHIN_MS, lateMs: this.#lateMsOf(running) + ms };
  }

  /** The true time at which all tickets of this peer have ended, with their grace. */
  lapseMsOf(peer: PeerId): number {
    return Math.max(0, ...(this.#ends.get(peer)?.values() ?? [])) + GRACE_MS;
  }

  /** Why the member must not send this peer anything now. Undefined if it may. */
  exclusionOf(node: SimulatedNode, peer: PeerId): Exclusion | undefined {
    const running = this.#processOf(node);
    const lateMs = this.#lateMsOf(running);
    return this.#bySecret(running, peer, lateMs + SECRET_CUT_MS) ?? this.#byRule(node, peer, lateMs);
  }

  /** Says why the rule alone keeps the peer out. A dialler cannot know yet which secrets the peer has. */
  exclusionByRuleOf(node: SimulatedNode, peer: PeerId): Exclusion | undefined {
    return this.#byRule(node, peer, this.#lateMsOf(this.#processOf(node)));
  }

  /** As `exclusionOf`, without the time that a member has to act. */
  reasonToCut(node: SimulatedNode, peer: PeerId): Exclusion | undefined {
    return this.#bySecret(this.#processOf(node), peer, 0) ?? this.#byRule(node, peer, 0);
  }

  #bySecret({ history }: Process, peer: PeerId, lateMs: number): Exclusion | undefined {
    if (!this.#plan.hasSecret) return undefined;
    const sharing = history.filter(({ settings }) => settings.secrets.some((one) => this.#secrets.get(peer)?.has(one)));
    if (sharing.length === 0) return "stranger";
    return sharing.some(({ untilMs }) => untilMs > this.#nowMs - lateMs) ? undefined : "forgotten-secret";
  }

  #byRule(node: SimulatedNode, peer: PeerId, lateMs: number): Exclusion | undefined {
    const running = this.#processOf(node);
    const sinceMs = this.#nowMs - lateMs;
    if (this.#awaitsKeys(running, peer, sinceMs)) return undefined;
    const reasons = running.history
      .filter(({ untilMs }) => untilMs > sinceMs)
      .map(({ settings }) => this.#bySettings(settings, peer, sinceMs + node.machine.wallOffsetMs, running.startMs));
    return reasons.includes(undefined) ? undefined : reasons.at(-1);
  }

  #bySettings(settings: Settings, peer: PeerId, clockMs: number, startMs: number): Exclusion | undefined {
    if (!settings.isRequired) return undefined;
    const ends = [...(this.#ends.get(peer) ?? [])];
    if (ends.length === 0) return "stranger";
    if (settings.revoked.includes(peer)) return "revocation";
    // A member may keep the keys of a key server for minutes, so each key that was ever published counts.
    const trusted = ends.filter(([key]) => this.#plan.keys === "published" || settings.keys.includes(key));
    if (trusted.length === 0) return "withdrawn-key";
    const endMs = Math.max(...trusted.map(([, end]) => end));
    // The grace is for peers that were admitted. A process that began after the ticket's end never admitted its peer.
    const hasGrace = startMs - (this.#plan.faults.includes("clock-jump") ? JUMP_MS_MAX : 0) < endMs;
    return hasGrace && clockMs < endMs + GRACE_MS ? undefined : "lapse";
  }

  /** A peer that was in before there was a rule stays while its ticket cannot be judged. */
  #awaitsKeys({ history }: Process, peer: PeerId, sinceMs: number): boolean {
    if (this.#plan.keys !== "published" || !this.#withForeignKey.has(peer)) return false;
    const open = history.findLast(({ settings }) => !settings.isRequired);
    return open !== undefined && sinceMs < Math.max(open.untilMs, this.#keyServerUpSinceMs) + KEYS_FETCHED_MS;
  }

  #lateMsOf({ excuse }: Process): number {
    return this.#nowMs <= excuse.untilMs ? excuse.lateMs + ACTS_WITHIN_MS : ACTS_WITHIN_MS;
  }

  #processOf(node: SimulatedNode): Process {
    return this.#processes.get(node) as Process;
  }

  get #nowMs(): number {
    return this.#simulation.world.nowUs / 1_000;
  }
}
