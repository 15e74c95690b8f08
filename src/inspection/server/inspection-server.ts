import { Buffer } from "node:buffer";
import type { Credentials } from "../../discovery/index.ts";
import { LIMITS, orAborted, type Timer } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { RelayServer } from "../../relay/index.ts";
import { DialError, type Endpoint } from "../../transport/index.ts";
import { CLOSE, DecodeError, type Link } from "../../wire/index.ts";
import {
  decodeQuestion,
  decodeShown,
  encodeAnswer,
  INSPECTION_FRAME,
  INSPECTION_FRAMES,
  INSPECTION_PROTOCOL,
  type Question,
  REFUSAL,
  type ReadRequest,
  type RecoveryRequest,
  type TimersRequest,
  TOPIC,
} from "../frames.ts";
import type { BackupSession } from "./answer-backup.ts";
import { type InspectorLink, ReadRefusal } from "./answer-collection-read.ts";
import { credentialsOf, InspectorGate, type InspectorGateOptions, NOT_LOCAL } from "./inspector-gate.ts";

export interface InspectionServerOptions extends InspectorGateOptions {
  /** The document on a topic, as plain JSON. Undefined for an unknown topic. */
  readonly documentFor: (question: Question, inspector: InspectorLink) => object | undefined;
  /** Gives the rules of hidden groups a moment to evaluate a client's tickets. */
  readonly awaitVerdicts: (inspector: InspectorLink) => Promise<void>;
  /**
   * The content of a collection, as JSON in parts.
   *
   * @throws ReadRefusal; the reason of `signal`
   */
  readonly read: (inspector: InspectorLink, request: ReadRequest, signal: AbortSignal) => Promise<Iterable<string>>;
  /**
   * Plans or runs a recovery.
   *
   * @throws as `read`
   */
  readonly recover: (
    inspector: InspectorLink,
    request: RecoveryRequest,
    signal: AbortSignal,
  ) => Promise<Iterable<string>>;
  /**
   * Lists timers. Default: the topic is unknown.
   *
   * @throws as `read`
   */
  readonly listTimers?: (
    inspector: InspectorLink,
    request: TimersRequest,
    signal: AbortSignal,
  ) => Promise<Iterable<string>>;
  /** Creates what serves the backups of one link. Default: the topic is unknown. */
  readonly openBackups?: () => BackupSession;
  /** Undefined unless this node is a relay. */
  readonly relay?: Pick<RelayServer, "openCircuit" | "carries"> | undefined;
  /** Called if `tell` throws. That is a bug, but the node keeps running. */
  readonly onBug: (cause: unknown) => void;
}

const NOTHING = new Uint8Array(0);
/**
 * The pause after a response is at least this many times as long as the response took, which leaves CPU time for the
 * groups.
 */
const PAUSE_FACTOR = 10;

/**
 * Serves inspection clients: processes that proved the network's secret and satisfy its `require`, but are not peers.
 *
 * A link is paused from a request until the end of the pause after its response. So a client has one request in flight,
 * and gets at most ten responses a second, however much it sends. Only the chunks of a backup have no pause, because
 * writes may be waiting for it to end.
 */
export class InspectionServer {
  readonly #options: InspectionServerOptions;
  readonly #gate: InspectorGate;
  /** Only admitted clients, so unauthenticated peers cannot evict them. Least recently active first. */
  readonly #inspectors = new Set<Link>();

  constructor(options: InspectionServerOptions) {
    this.#options = options;
    this.#gate = new InspectorGate(options);
  }

  /** Registers the protocol. Must be called before the endpoint listens. */
  offer(endpoint: Endpoint): void {
    endpoint.handle(INSPECTION_PROTOCOL, {
      frameBytesMax: LIMITS.inspectionFrameBytesMax,
      versionMin: 1,
      versionMax: 1,
      features: 0,
      evaluatesItself: true,
      accept: (_hello, { remoteAddress }) => {
        if (this.#options.scope.isClosed)
          return { refuse: CLOSE.gracefulShutdown, reason: "this peer is leaving the network" };
        if (this.#gate.isOpenTo(remoteAddress)) return { payload: NOTHING };
        return { refuse: NOT_LOCAL.code, reason: NOT_LOCAL.reason };
      },
      onLink: (link) => this.#acceptInspector(link),
    });
  }

  #acceptInspector(link: Link): void {
    const isHeld = this.#gate.hold(link);
    const inspector = new InspectorSession(link, this.#options, {
      gate: this.#gate,
      isHeld,
      onActive: () => this.#markActiveAndEvictIdlest(link),
    });
    link.start({
      onFrame: (kind, payload) => inspector.onFrame(kind, payload),
      onDrain: () => inspector.onDrain(),
      onClose: () => {
        inspector.end();
        this.#gate.release(link);
        this.#inspectors.delete(link);
      },
    });
    if (!isHeld) this.#markActiveAndEvictIdlest(link);
  }

  /** Makes an inspector the latest one that was active. */
  #markActiveAndEvictIdlest(link: Link): void {
    this.#inspectors.delete(link);
    this.#inspectors.add(link);
    const [silent] = this.#inspectors;
    if (this.#inspectors.size <= LIMITS.inspectorsMax || silent === undefined) return;
    this.#inspectors.delete(silent);
    void silent.close(CLOSE.overloaded, "too many inspection clients");
  }
}

interface Entry {
  readonly gate: InspectorGate;
  /** The client must be validated before its first response. */
  readonly isHeld: boolean;
  /** Called before each answer. */
  readonly onActive: () => void;
}

/** One link of an inspector. */
class InspectorSession {
  readonly #link: Link;
  readonly #options: InspectionServerOptions;
  readonly #entry: Entry;
  readonly #backups: BackupSession | undefined;
  #shown: Credentials;
  /** The rule has admitted the inspector on this link, or there was no rule. */
  #isEvaluated: boolean;
  /**
   * Tickets arrived after the last request. Further ones are rejected, so the request rate limit also bounds validation
   * work.
   */
  #hasShown = false;
  #idle: Timer | undefined;
  #pause: Timer | undefined;
  /** The inspector has not read the whole answer yet. */
  #isSlow = false;
  #onRead: () => void = () => {};
  /**
   * Aborts a pending read. A read may wait, so the link is not paused meanwhile: otherwise a disconnect would go
   * unnoticed.
   */
  #reading: AbortController | undefined;

  constructor(link: Link, options: InspectionServerOptions, entry: Entry) {
    this.#link = link;
    this.#options = options;
    this.#entry = entry;
    this.#backups = options.openBackups?.();
    this.#shown = credentialsOf(link);
    this.#isEvaluated = !entry.isHeld;
    this.#restartIdleTimer();
  }

  /** @throws DecodeError */
  onFrame(kind: number, payload: Uint8Array): void {
    if (kind === INSPECTION_FRAME.circuit) return this.#onCircuitRequest(INSPECTION_FRAMES.circuit.decode(payload));
    if (kind !== INSPECTION_FRAME.ask && kind !== INSPECTION_FRAME.tickets) return;
    if (this.#reading !== undefined) throw new DecodeError("received a request before the previous one was answered");
    if (kind === INSPECTION_FRAME.tickets) return this.#onTickets(payload);
    const question = decodeQuestion(payload);
    this.#hasShown = false;
    // A client without tickets starts with a request. A rule that requires no ticket may admit it.
    if (this.#isEvaluated) this.#onQuestion(question);
    else this.#authorizeInspector(() => this.#onQuestion(question));
  }

  /** @throws DecodeError */
  #onTickets(payload: Uint8Array): void {
    if (this.#hasShown) throw new DecodeError("received tickets twice without a request in between");
    this.#hasShown = true;
    this.#shown = credentialsOf(this.#link, decodeShown(payload));
    this.#authorizeInspector(() => this.#entry.onActive());
  }

  /**
   * Circuits are not questions: a client needs many concurrently, and the relay has its own limits for them.
   *
   * @throws DecodeError
   */
  #onCircuitRequest(target: PeerId): void {
    if (!this.#isEvaluated) throw new DecodeError("received a request for a circuit before admission");
    if (!this.#entry.gate.lets(this.#link)) return;
    this.#isSlow = !this.#link.send(
      INSPECTION_FRAME.grant,
      INSPECTION_FRAMES.grant.encode({ target, ...this.#tryOpenCircuit(target) }),
    );
    if (this.#isSlow) this.#link.pause();
  }

  #tryOpenCircuit(target: PeerId): { readonly token: Uint8Array; readonly reason: string } {
    const { relay } = this.#options;
    if (relay === undefined) return { token: NOTHING, reason: "this node is not a relay" };
    try {
      return { token: relay.openCircuit(this.#link, target), reason: "" };
    } catch (cause) {
      if (!(cause instanceof DialError)) throw cause;
      return { token: NOTHING, reason: cause.message };
    }
  }

  /** Pauses the link until the rule has decided. */
  #authorizeInspector(onAdmitted: () => void): void {
    this.#link.pause();
    this.#isEvaluated = false;
    this.#options.scope.spawn(async () => {
      if (!(await this.#entry.gate.authorize(this.#link, this.#shown))) return;
      this.#isEvaluated = true;
      onAdmitted();
      this.#resumeReading();
    });
  }

  #onQuestion(question: Question): void {
    const { id, topic, groupProofs, read, recovery, backup, timers } = question;
    if (!this.#entry.gate.lets(this.#link)) return;
    this.#entry.onActive();
    this.#restartIdleTimer();
    const inspector = { link: this.#link, shown: this.#shown };
    if (read !== undefined) return this.#streamAnswer(id, (signal) => this.#options.read(inspector, read, signal));
    const { listTimers } = this.#options;
    if (timers !== undefined && listTimers !== undefined)
      return this.#streamAnswer(id, (signal) => listTimers(inspector, timers, signal));
    const backups = this.#backups;
    if (backup !== undefined && backups !== undefined)
      return this.#streamAnswer(id, (signal) => backups.answer(inspector, backup, signal), {
        isChunk: backup.step === "next",
      });
    if (recovery !== undefined) {
      // Copying a large state may take longer than the idle timeout.
      this.#idle?.cancel();
      return this.#streamAnswer(id, (signal) => this.#options.recover(inspector, recovery, signal));
    }
    // The questions that follow a report find the verdicts ready.
    if (topic === TOPIC.report && groupProofs !== undefined) this.#answerAfterVerdicts(question, inspector);
    else this.#answerQuestion(question, inspector);
  }

  #answerAfterVerdicts(question: Question, inspector: InspectorLink): void {
    const reading = new AbortController();
    this.#reading = reading;
    this.#options.scope.spawn(async () => {
      await this.#options.awaitVerdicts(inspector);
      this.#reading = undefined;
      if (!reading.signal.aborted && this.#entry.gate.lets(this.#link)) this.#answerQuestion(question, inspector);
    });
  }

  #answerQuestion(question: Question, inspector: InspectorLink): void {
    this.#link.pause();
    const { clock } = this.#options;
    const sinceUs = clock.monotonicUs();
    this.#sendDocument(question, inspector);
    this.#throttle(clock.monotonicUs() - sinceUs);
  }

  /**
   * Reads no question for a while.
   *
   * @param busyUs - how long the node worked for the last answer
   */
  #throttle(busyUs: number): void {
    this.#link.pause();
    const ms = Math.max(LIMITS.inspectorIntervalMs, (PAUSE_FACTOR * busyUs) / 1_000);
    this.#pause = this.#options.scope.after(ms, () => {
      this.#pause = undefined;
      this.#resumeReading();
    });
  }

  #streamAnswer(
    id: number,
    makeParts: (signal: AbortSignal) => Promise<Iterable<string | Uint8Array>>,
    { isChunk = false } = {},
  ): void {
    const reading = new AbortController();
    const { signal } = reading;
    this.#reading = reading;
    this.#options.scope.spawn(async () => {
      const { clock } = this.#options;
      let busyUs = 0;
      let needsPause = !isChunk;
      try {
        const parts = await makeParts(signal);
        let sinceUs = clock.monotonicUs();
        // Each part is made when the loop asks for it.
        for (const part of parts) {
          const bytes = typeof part === "string" ? Buffer.from(part) : part;
          for (const piece of encodeAnswer(id, bytes, { isEnd: false })) this.#sendAnswerPiece(piece);
          busyUs += clock.monotonicUs() - sinceUs;
          await this.#untilLinkDrained(signal);
          // A slow line is not idle.
          this.#restartIdleTimer();
          sinceUs = clock.monotonicUs();
        }
        for (const piece of encodeAnswer(id, NOTHING)) this.#sendAnswerPiece(piece);
      } catch (cause) {
        if (signal.aborted) return;
        if (!(cause instanceof ReadRefusal)) this.#options.onBug(cause);
        const { code, message } = cause instanceof ReadRefusal ? cause : { code: REFUSAL.noAnswer, message: "a bug" };
        this.#rejectQuestion(id, code, message);
        needsPause = true;
        this.#restartIdleTimer();
      }
      this.#reading = undefined;
      if (needsPause) this.#throttle(busyUs);
    });
  }

  /**
   * Resolves in a later event-loop tick, once the link has drained.
   *
   * @throws the reason of `signal`
   */
  async #untilLinkDrained(signal: AbortSignal): Promise<void> {
    await this.#options.scope.sleep(0, signal);
    if (!this.#isSlow) return;
    const drained = new Promise<void>((resolve) => {
      this.#onRead = resolve;
    });
    await orAborted(drained, signal);
  }

  #sendDocument(question: Question, inspector: InspectorLink): void {
    const { id, topic } = question;
    const text = this.#documentFor(question, inspector);
    if (text === undefined) return this.#rejectQuestion(id, REFUSAL.noAnswer, `cannot answer topic ${topic}`);
    if (text.length > LIMITS.inspectionAnswerBytesMax) {
      return this.#rejectQuestion(id, REFUSAL.tooLarge, `the response is too large (${text.length} bytes)`);
    }
    for (const piece of encodeAnswer(id, text)) this.#sendAnswerPiece(piece);
  }

  #sendAnswerPiece(piece: Uint8Array): void {
    this.#isSlow = !this.#link.send(INSPECTION_FRAME.answer, piece);
  }

  onDrain(): void {
    this.#isSlow = false;
    this.#onRead();
    this.#resumeReading();
  }

  end(): void {
    this.#reading?.abort();
    this.#backups?.end();
    this.#idle?.cancel();
    this.#pause?.cancel();
  }

  #documentFor(question: Question, inspector: InspectorLink): Uint8Array | undefined {
    try {
      const document = this.#options.documentFor(question, inspector);
      return document === undefined ? undefined : Buffer.from(JSON.stringify(document));
    } catch (cause) {
      this.#options.onBug(cause);
      return undefined;
    }
  }

  #rejectQuestion(id: number, code: number, reason: string): void {
    this.#link.send(INSPECTION_FRAME.refused, INSPECTION_FRAMES.refused.encode({ id, code, reason }));
  }

  #resumeReading(): void {
    if (this.#isEvaluated && this.#pause === undefined && !this.#isSlow) this.#link.resume();
  }

  #restartIdleTimer(): void {
    this.#idle?.cancel();
    this.#idle = this.#options.scope.after(LIMITS.inspectorIdleMs, () => {
      // The target of a circuit has its own idle timeout.
      if (this.#options.relay?.carries(this.#link) === true) this.#restartIdleTimer();
      else void this.#link.close(CLOSE.success, "idle timeout");
    });
  }
}
