import { type Env, LIMITS, type Timer, whenAborted } from "../env/index.ts";
import type { PeerId, Secret } from "../identity/index.ts";
import { parsePeerAddress } from "../transport/index.ts";
import { type ReportedEvent, readEvents } from "./event-schema.ts";
import { REFUSAL, TOPIC } from "./frames.ts";
import { type GroupHistory, readHistory } from "./history-codec.ts";
import {
  type InspectionClient,
  type InspectionFailure,
  type InspectionLink,
  NOT_RELAYED,
  VisitError,
} from "./inspection-client.ts";
import { type NodeReport, readReport } from "./node-report-schema.ts";
import type { AnnouncedNode, NodeSearch } from "./node-search.ts";
import { repeatWhileBusy } from "./repeat-while-busy.ts";
import type { Remembered } from "./survey-memory.ts";

/** A node that has not answered at its addresses within this time is also tried through a relay. */
const DIRECT_HEAD_START_MS = 500;
/** The least time for a relayed query, which takes about twice as many round trips over two hops. */
const RELAYED_GRACE_MS = 2_000;
/** Versions 0.1 to 0.12, whose answers may lack what a command relies on. */
const UNSUPPORTED_SOFTWARE = /^0\.(\d|1[0-2])\./;
const LOOPBACK = /^(127\.|\[::1\])/;
/** Clocks that differ by less are taken as equal, so that a time stays the same in each status. */
const CLOCK_SLACK_MS = 2_000;

/** The reports of all nodes of a network, and the reason for each missing report. */
export interface Survey {
  /** The wall clock of the inspector. */
  readonly atMs: number;
  readonly reports: readonly ReceivedReport[];
  /** Nodes and addresses that sent no report. */
  readonly unasked: readonly Unasked[];
  /** Nodes that were not queried, because there are more than `LIMITS.surveyNodesMax`. */
  readonly leftOut: number;
  /** Only from a `SurveyMemory`. */
  readonly remembered?: Remembered;
}

export interface ReceivedReport extends NodeReport {
  /** The wall clock of the inspector when the report came. */
  readonly receivedMs: number;
  /** See `InspectionClient.acceptsFirstSecret`. */
  readonly acceptsFirstSecret?: boolean | undefined;
  /** The address at which the node answered. Undefined if it did so through a relay. */
  readonly answeredAt?: string | undefined;
  /** The relay through which the report came. */
  readonly relay?: string | undefined;
  /** Empty unless events were asked for. */
  readonly events: readonly ReportedEvent[];
  /** Empty unless the history was asked for. */
  readonly history?: readonly GroupHistory[];
}

/** How far this host's clock is ahead of a node's. */
export function aheadMs({ atMs, receivedMs }: ReceivedReport): number {
  const ms = receivedMs - atMs;
  return Math.abs(ms) < CLOCK_SLACK_MS ? 0 : ms;
}

/** What a survey requests in addition to the reports. */
export interface SurveyRoundOptions {
  /** Ask for the events that nodes remember. */
  readonly hasEvents?: boolean;
  /**
   * Ask for the history of groups, from the time on that this returns for the id of a node, by the node's own clock.
   */
  readonly historySince?: (node: string) => number;
  /**
   * Ask for the hidden groups that the client could observe, with its tickets and these group secrets. Default: they
   * stay hidden.
   */
  readonly groupSecrets?: readonly Secret[];
  /** Addresses to try in addition to the configured ones. */
  readonly addresses?: readonly string[];
  /** With `isPatient`: whether this report makes the remaining nodes unimportant, so that they get only `graceMs`. */
  readonly isEnough?: (report: ReceivedReport) => boolean;
  /** With `isPatient`: replaces `timeoutMs`, for a caller that has used some of it. */
  readonly leftMs?: number | undefined;
}

export interface Unasked {
  /** Undefined for a configured address where no node proved its id. */
  readonly id: string | undefined;
  readonly name: string;
  readonly address: string;
  readonly failure: InspectionFailure;
  /** What the node does, as in "does not answer". */
  readonly message: string;
}

interface Target {
  readonly id: PeerId | undefined;
  readonly name: string;
  readonly addresses: readonly string[];
  /** The id in the record that a search has found at this address. No node has confirmed it, so `id` is undefined. */
  readonly announced?: PeerId;
  /** The id in a configured `<peer-id>@host:port`. No node has confirmed it either. */
  readonly pinned?: PeerId | undefined;
  /** Dial the node through its relays instead of at its addresses. */
  readonly isRelayed?: boolean;
}

export interface SurveyorOptions {
  readonly env: Env;
  readonly inspector: InspectionClient;
  /** `host:port` or `<peer-id>@host:port` of some nodes. One that answers is enough to find the others. */
  readonly addresses: readonly string[];
  /** Finds further addresses. */
  readonly search?: NodeSearch | undefined;
  /** The timeout for the remaining nodes once one has answered. */
  readonly graceMs: number;
  /** The timeout while no node has answered. */
  readonly timeoutMs: number;
  /**
   * A survey waits `timeoutMs` in total for all nodes, even once one has answered, and dials again if a handshake or a
   * link times out.
   */
  readonly isPatient?: boolean | undefined;
}

/** Collects reports from all nodes of a network, reusing its links between surveys. */
export class Surveyor {
  readonly #options: SurveyorOptions;
  readonly #visits = new Map<string, InspectionLink>();
  /** The node that answered at each configured address. A link only knows its IP address, not the host name. */
  readonly #found = new Map<string, PeerId>();
  readonly #tried = new Set<string>();
  #reports: ReadonlyMap<string, ReceivedReport> = new Map();
  #endUs = 0;

  constructor(options: SurveyorOptions) {
    this.#options = options;
  }

  /** What the last survey has left of its time, for a repeat. Undefined without `isPatient`. */
  get leftMs(): number | undefined {
    return this.#options.isPatient === true
      ? Math.max(0, this.#endUs - this.#options.env.clock.monotonicUs()) / 1_000
      : undefined;
  }

  /** Whether this node is at one of the configured addresses. */
  isAddressed(id: string): boolean {
    return this.#options.addresses.some(
      (address) => (parsePeerAddress(address)?.id ?? this.#found.get(address)) === id,
    );
  }

  /**
   * The open link to a node that sent a report. Must not be used while a survey is in flight.
   *
   * @throws VisitError if the node's release is too old for further requests
   */
  visitOf(id: string): InspectionLink | undefined {
    const software = this.#reports.get(id)?.software ?? "";
    if (UNSUPPORTED_SOFTWARE.test(software)) {
      const message = `runs mosaik ${software}, which is too old for this command: upgrade it, or use the \`mosaik\` command of its release`;
      throw new VisitError("refused", message, undefined, REFUSAL.noAnswer);
    }
    const visit = this.#visits.get(id);
    return visit?.isOpen === true ? visit : undefined;
  }

  /** Must not be called again before it ends. So no node has more than one question of this inspector. */
  async poll(options: SurveyRoundOptions = {}): Promise<Survey> {
    for (const [id, visit] of this.#visits) if (!visit.isOpen) this.#visits.delete(id);
    this.#endUs = this.#options.env.clock.monotonicUs() + (options.leftMs ?? this.#options.timeoutMs) * 1_000;
    const kept = { visits: this.#visits, found: this.#found, tried: this.#tried, endUs: this.#endUs };
    const round = new Round(this.#options, kept, options);
    await round.run();
    const { reports, unasked, leftOut } = round;
    this.#reports = reports;
    const atMs = this.#options.env.clock.wallMs();
    return { atMs, reports: [...reports.values()], unasked: [...unasked.values()], leftOut };
  }
}

/** State kept between surveys. */
interface Kept {
  readonly visits: Map<string, InspectionLink>;
  readonly found: Map<string, PeerId>;
  /**
   * The records of the search that were dialed. They outlive their nodes, so they are not dialed again while any node
   * answers.
   */
  readonly tried: Set<string>;
  /** When a patient survey gives up. */
  readonly endUs: number;
}

/** Queries each node once. */
class Round {
  readonly reports = new Map<string, ReceivedReport>();
  /** By id, or by address if no node proved its id there. */
  readonly unasked = new Map<string, Unasked>();
  leftOut = 0;
  readonly #options: SurveyorOptions;
  readonly #visits: Map<string, InspectionLink>;
  readonly #found: Map<string, PeerId>;
  readonly #tried: Set<string>;
  readonly #endUs: number;
  readonly #wanted: SurveyRoundOptions;
  /** Nodes that were asked, or wait for it. */
  readonly #known = new Set<string>();
  /** Nodes that have a link over which they are asked, or were. */
  readonly #linked = new Set<string>();
  /** The attempts to reach a node whose id is known. */
  readonly #attempts = new Map<AbortController, PeerId>();
  /** Announced addresses that did not answer. They matter only if no node answers. */
  readonly #stale: Unasked[] = [];
  /** For each node, the links to the relays that can reach it. */
  readonly #relays = new Map<string, readonly InspectionLink[]>();
  /** Nodes whose addresses have failed or are slow. */
  readonly #notDirect = new Map<string, Target>();
  /** Nodes that were tried through their relays, or wait for it. */
  readonly #relayed = new Set<string>();
  #isSearching = false;
  readonly #waiting: Target[] = [];
  #running = 0;
  #onDone: () => void = () => {};

  constructor(options: SurveyorOptions, { visits, found, tried, endUs }: Kept, wanted: SurveyRoundOptions) {
    this.#options = options;
    this.#wanted = wanted;
    this.#visits = visits;
    this.#found = found;
    this.#tried = tried;
    this.#endUs = endUs;
  }

  async run(): Promise<void> {
    for (const { id, address } of this.#visits.values()) this.#enqueueNode({ id, name: "", addresses: [address] });
    for (const address of new Set([...this.#options.addresses, ...(this.#wanted.addresses ?? [])])) {
      const { id: pinned, addresses = [address] } = parsePeerAddress(address) ?? {};
      if (this.#visits.has(pinned ?? this.#found.get(address) ?? "")) continue;
      this.#waiting.push({ id: undefined, name: "", addresses, pinned });
    }
    const endSearch = this.#options.search && this.#queryAnnouncedNodes(this.#options.search);
    await new Promise<void>((resolve) => {
      this.#onDone = resolve;
      this.#startNextQueries();
    });
    endSearch?.();
    if (this.reports.size === 0 && this.#options.search !== undefined) this.#recordSearchFailures(this.#options.search);
  }

  /** Says why a search led to no report. Records also have loopback addresses, which are silent on every other host. */
  #recordSearchFailures({ empty, unreached }: NodeSearch): void {
    const report = this.#stale.filter(({ address, failure }) => failure !== "silent" || !LOOPBACK.test(address));
    for (const one of report.length > 0 ? report : this.#stale) this.unasked.set(one.address, one);
    const isUnreached = [...this.unasked.values()].every(({ failure }) => failure === "silent");
    for (const { source: address, message } of [...empty, ...(isUnreached ? unreached : [])])
      this.unasked.set(address, { id: undefined, name: "", address, failure: "silent", message });
  }

  /**
   * Queries announced nodes as they are found. The round waits for the search only until a node answers. Returns a
   * function that stops it.
   */
  #queryAnnouncedNodes(search: NodeSearch): () => void {
    const keyOf = ({ id, address }: AnnouncedNode): string => `${id}@${address}`;
    const current = new Set(this.#visits.size === 0 ? [] : search.found.map(keyOf));
    for (const key of this.#tried) if (!current.has(key)) this.#tried.delete(key);
    const takeFound = (): void => {
      for (const node of search.found) {
        // A steady supply of new records must not keep the round open.
        if (this.#tried.has(keyOf(node)) || this.#tried.size >= LIMITS.surveyNodesMax) continue;
        this.#tried.add(keyOf(node));
        this.#waiting.push({ id: undefined, name: "", addresses: [node.address], announced: node.id });
      }
    };
    takeFound();
    // The nodes that are connected report the others.
    if (this.#visits.size > 0) return () => {};
    this.#isSearching = !search.isOver;
    const endWatching = search.watch(() => {
      if (this.reports.size === 0) takeFound();
      this.#isSearching = !search.isOver;
      this.#startNextQueries();
    });
    const deadline = this.#options.env.after(search.timeoutMs, () => {
      endWatching();
      this.#isSearching = false;
      this.#startNextQueries();
    });
    return () => {
      endWatching();
      deadline.cancel();
    };
  }

  #enqueueNode(target: Target & { readonly id: PeerId }): void {
    if (this.#known.has(target.id)) return;
    if (this.#known.size >= LIMITS.surveyNodesMax) {
      this.leftOut++;
      return;
    }
    this.#known.add(target.id);
    this.#waiting.push(target);
  }

  #startNextQueries(): void {
    while (this.#running < LIMITS.surveyVisitsAtOnceMax) {
      const target = this.#waiting.shift();
      if (target === undefined) break;
      this.#running++;
      void this.#queryNode(target).then(() => {
        this.#running--;
        this.#startNextQueries();
      });
    }
    if (this.#running === 0 && (this.reports.size > 0 || !this.#isSearching)) this.#onDone();
  }

  async #queryNode(target: Target): Promise<void> {
    const { name, addresses, announced, isRelayed = false } = target;
    const controller = new AbortController();
    const endWaiting = this.#startNodeTimeout(target, () =>
      controller.abort(new VisitError("silent", isRelayed ? NOT_RELAYED : "does not answer")),
    );
    const headStart = this.#options.env.after(DIRECT_HEAD_START_MS, () => {
      this.#markForRelay(target);
      this.#startNextQueries();
    });
    const expected = target.id ?? announced ?? target.pinned;
    if (expected !== undefined) this.#attempts.set(controller, expected);
    let visit: InspectionLink | undefined;
    try {
      const attempt = async (): Promise<void> => {
        if (visit !== undefined) this.#linked.delete(visit.id);
        visit = undefined;
        visit = await this.#connectToNode(target, controller);
        if (visit !== undefined) await this.#fetchReport(visit, controller.signal);
      };
      await (this.#options.isPatient === true
        ? repeatWhileBusy(this.#options.env.clock, controller.signal, attempt)
        : attempt());
    } catch (cause) {
      const id = visit?.id ?? target.id;
      if (visit === undefined && expected !== undefined && this.#linked.has(expected)) return;
      this.#markForRelay(target);
      // A private address may belong to a different host here, so the result of the relayed attempt counts.
      if (visit === undefined && !isRelayed && this.#relayed.has(id ?? "")) return;
      const { failure, message } = cause instanceof VisitError ? cause : new VisitError("refused", `sent ${cause}`);
      const address = addresses[0] ?? "";
      const unasked = { id, name, address, failure, message };
      if (id === undefined && announced !== undefined) this.#stale.push(unasked);
      else this.unasked.set(id ?? address, unasked);
    } finally {
      endWaiting();
      headStart.cancel();
    }
  }

  #markForRelay(target: Target): void {
    if (target.id === undefined) return;
    this.#notDirect.set(target.id, target);
    this.#enqueueRelayedQuery(target.id);
  }

  /**
   * Called when a node's addresses have had their chance, and when a relay names it, which may happen in either order.
   */
  #enqueueRelayedQuery(id: string): void {
    const target = this.#notDirect.get(id);
    if (target === undefined || !this.#relays.has(id) || this.#linked.has(id) || this.#relayed.has(id)) return;
    this.#relayed.add(id);
    this.#waiting.unshift({ ...target, isRelayed: true });
  }

  /** Calls `giveUp` when a node has had its time. Returns a function that ends the wait. */
  #startNodeTimeout({ isRelayed, announced }: Target, giveUp: () => void): () => void {
    const { env, timeoutMs, isPatient = false } = this.#options;
    const graceMs = Math.max(this.#options.graceMs, isRelayed ? RELAYED_GRACE_MS : 0);
    // A node that was found late still gets the usual time.
    const sharedMs = Math.max((this.#endUs - env.clock.monotonicUs()) / 1_000, Math.min(graceMs, timeoutMs));
    let leftMs = isPatient ? sharedMs : timeoutMs;
    const { isEnough = () => false } = this.#wanted;
    // The records of a search outlive their nodes.
    const canDoWithout = (): boolean =>
      isPatient && announced === undefined ? [...this.reports.values()].some(isEnough) : this.reports.size > 0;
    let timer: Timer;
    const wait = (): void => {
      const ms = Math.min(graceMs, leftMs);
      leftMs -= ms;
      timer = env.after(ms, () => (canDoWithout() || leftMs <= 0 ? giveUp() : wait()));
    };
    wait();
    return () => timer.cancel();
  }

  /**
   * Returns undefined if the node is asked over another link.
   *
   * The first link to a node is used, whether it goes to a configured or an advertised address. Behind a published
   * port, only the former can be reached.
   */
  async #connectToNode(target: Target, attempt: AbortController): Promise<InspectionLink | undefined> {
    const { addresses } = target;
    const id = target.id ?? target.announced ?? target.pinned;
    if (id !== undefined && this.#linked.has(id)) return undefined;
    const known = id === undefined ? undefined : this.#visits.get(id);
    const visit = known?.isOpen === true ? known : await this.#dialNode(target, id, attempt.signal);
    for (const address of id === undefined ? addresses : []) this.#found.set(address, visit.id);
    if (this.#linked.has(visit.id)) {
      void visit.close();
      return undefined;
    }
    this.#linked.add(visit.id);
    this.#known.add(visit.id);
    this.#visits.set(visit.id, visit);
    this.unasked.delete(visit.id);
    for (const [other, sought] of this.#attempts) {
      if (sought === visit.id && other !== attempt)
        other.abort(new VisitError("silent", "is being queried over another connection"));
    }
    return visit;
  }

  #dialNode({ addresses, isRelayed }: Target, id: PeerId | undefined, signal: AbortSignal): Promise<InspectionLink> {
    const { inspector } = this.#options;
    if (id === undefined || isRelayed !== true) return inspector.visit(id, addresses, signal);
    return inspector.visitThrough(this.#relays.get(id) ?? [], id, addresses[0] ?? "", signal);
  }

  async #fetchReport(visit: InspectionLink, signal: AbortSignal): Promise<void> {
    const endListening = whenAborted(signal, () => visit.destroy());
    try {
      const { hasEvents, historySince, groupSecrets } = this.#wanted;
      const ask = (topic: number, since = 0): Promise<unknown> => visit.askAboutGroups(topic, since, groupSecrets);
      const answer = readReport(await ask(TOPIC.report));
      const report = { ...answer, acceptsFirstSecret: this.#options.inspector.acceptsFirstSecret(visit.id) };
      // A node may only report under its own id.
      const receivedMs = this.#options.env.clock.wallMs();
      const events = hasEvents ? readEvents(await ask(TOPIC.events)) : [];
      const since = historySince?.(visit.id);
      const history = since === undefined ? [] : readHistory(await ask(TOPIC.history, since));
      const path = { relay: visit.relay, answeredAt: visit.relay === undefined ? visit.address : undefined };
      this.reports.set(visit.id, { ...report, id: visit.id, ...path, receivedMs, events, history });
      for (const { id, name, addresses, hasRelayLink } of report.peers) {
        this.#enqueueNode({ id, name, addresses });
        // A circuit starts at the relay's address, so the relay must be reached directly.
        if (hasRelayLink !== true || visit.relay !== undefined || !this.#known.has(id)) continue;
        this.#relays.set(id, [...(this.#relays.get(id) ?? []), visit]);
        this.#enqueueRelayedQuery(id);
      }
    } catch (cause) {
      this.#visits.delete(visit.id);
      visit.destroy();
      signal.throwIfAborted();
      throw cause;
    } finally {
      endListening();
    }
  }
}
