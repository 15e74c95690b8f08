import { Buffer } from "node:buffer";
import type { Credentials } from "../../discovery/index.ts";
import { LIMITS, orAborted, type Timer } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Endpoint } from "../../transport/index.ts";
import { CLOSE, DecodeError, type Link } from "../../wire/index.ts";
import {
  decodeQuestion,
  decodeShown,
  encodeAnswer,
  encodeRefused,
  INSPECTION_FRAME,
  INSPECTION_PROTOCOL,
  type Question,
  REFUSAL,
  type ReadRequest,
} from "../frames.ts";
import { ReadRefusal, type VisitorLink } from "./read-answer.ts";
import { credentialsOf, NOT_LOCAL, VisitorGate, type VisitorGateOptions } from "./visitor-gate.ts";

export interface InspectionServerOptions extends VisitorGateOptions {
  /** The document on a topic, as plain JSON. Undefined for an unknown topic. */
  readonly tell: (topic: number, since: number, visitor: PeerId) => object | undefined;
  /** The content of a collection, as JSON in parts. @throws ReadRefusal; the reason of `signal` */
  readonly read: (visitor: VisitorLink, request: ReadRequest, signal: AbortSignal) => Promise<Iterable<string>>;
  /** Called if `tell` threw. That is a bug, and the node goes on. */
  readonly onBug: (cause: unknown) => void;
}

const NOTHING = new Uint8Array(0);
/** The pause after an answer is at least so many times as long as the answer took. The node needs its time for its groups. */
const PAUSE_FACTOR = 10;

/**
 * Answers visitors: programs that have proved the network's secret and fit its `require`, and look at this node without being a peer of it.
 *
 * A link is not read between a question and the end of the pause after its answer. So a visitor has one question under way, and gets at most ten answers a
 * second, however much it sends.
 */
export class InspectionServer {
  readonly #o: InspectionServerOptions;
  readonly #gate: VisitorGate;
  /** Admitted visitors alone, so strangers push nobody out. The visitor that was silent for longest comes first. */
  readonly #visitors = new Set<Link>();

  constructor(options: InspectionServerOptions) {
    this.#o = options;
    this.#gate = new VisitorGate(options);
  }

  /** The number of open links of admitted visitors. */
  get size(): number {
    return this.#visitors.size;
  }

  /** Registers the protocol. Must be called before the endpoint listens. */
  offer(endpoint: Endpoint): void {
    endpoint.handle(INSPECTION_PROTOCOL, {
      frameBytesMax: LIMITS.inspectionFrameBytesMax,
      versionMin: 1,
      versionMax: 1,
      features: 0,
      judgesItself: true,
      accept: (_hello, { remoteAddress }) => {
        if (this.#o.scope.isClosed) return { refuse: CLOSE.gracefulShutdown, reason: "this peer leaves the network" };
        if (this.#gate.isOpenTo(remoteAddress)) return { payload: NOTHING };
        return { refuse: NOT_LOCAL.code, reason: NOT_LOCAL.reason };
      },
      onLink: (link) => this.#receive(link),
    });
  }

  #receive(link: Link): void {
    const isHeld = this.#gate.hold(link);
    const visitor = new Visitor(link, this.#o, { gate: this.#gate, isHeld, onActive: () => this.#seat(link) });
    link.start({
      onFrame: (kind, payload) => visitor.onFrame(kind, payload),
      onDrain: () => visitor.onDrain(),
      onClose: () => {
        visitor.end();
        this.#gate.release(link);
        this.#visitors.delete(link);
      },
    });
    if (!isHeld) this.#seat(link);
  }

  /** Makes a visitor the latest one that was active. */
  #seat(link: Link): void {
    this.#visitors.delete(link);
    this.#visitors.add(link);
    const [silent] = this.#visitors;
    if (this.#visitors.size <= LIMITS.visitorsMax || silent === undefined) return;
    this.#visitors.delete(silent);
    void silent.close(CLOSE.overloaded, "other visitors came");
  }
}

interface Entry {
  readonly gate: VisitorGate;
  /** The visitor has to be judged before its first answer. */
  readonly isHeld: boolean;
  /** Called before each answer. */
  readonly onActive: () => void;
}

/** One link of a visitor. */
class Visitor {
  readonly #link: Link;
  readonly #o: InspectionServerOptions;
  readonly #entry: Entry;
  #shown: Credentials;
  /** The rule has admitted the visitor on this link, or there was no rule. */
  #isJudged: boolean;
  /** Tickets came since the last question. More of them are refused, so the limit on questions also bounds the work of validators. */
  #hasShown = false;
  #idle: Timer | undefined;
  #pause: Timer | undefined;
  /** The visitor has not read the whole answer yet. */
  #isSlow = false;
  #onRead: () => void = () => {};
  /** Ends the answer of a read. Such an answer may wait, so its link is read meanwhile: otherwise nobody would notice that the visitor has gone. */
  #reading: AbortController | undefined;

  constructor(link: Link, options: InspectionServerOptions, entry: Entry) {
    this.#link = link;
    this.#o = options;
    this.#entry = entry;
    this.#shown = credentialsOf(link);
    this.#isJudged = !entry.isHeld;
    this.#wait();
  }

  /** @throws DecodeError */
  onFrame(kind: number, payload: Uint8Array): void {
    if (kind !== INSPECTION_FRAME.ask && kind !== INSPECTION_FRAME.tickets) return;
    if (this.#reading !== undefined) throw new DecodeError("a question before the answer to the last one");
    if (kind === INSPECTION_FRAME.tickets) return this.#onTickets(payload);
    const question = decodeQuestion(payload);
    this.#hasShown = false;
    // A visitor without tickets begins with a question. A rule that asks for no ticket may admit it.
    if (this.#isJudged) this.#onQuestion(question);
    else this.#judge(() => this.#onQuestion(question));
  }

  /** @throws DecodeError */
  #onTickets(payload: Uint8Array): void {
    if (this.#hasShown) throw new DecodeError("tickets twice without a question");
    this.#hasShown = true;
    this.#shown = credentialsOf(this.#link, decodeShown(payload));
    this.#judge(() => this.#entry.onActive());
  }

  /** Reads nothing and says nothing until the rule has answered. */
  #judge(onAdmitted: () => void): void {
    this.#link.pause();
    this.#isJudged = false;
    this.#o.scope.spawn(async () => {
      if (!(await this.#entry.gate.judge(this.#link, this.#shown))) return;
      this.#isJudged = true;
      onAdmitted();
      this.#goOn();
    });
  }

  #onQuestion({ id, topic, since, read }: Question): void {
    if (!this.#entry.gate.lets(this.#link)) return;
    this.#entry.onActive();
    this.#wait();
    if (read !== undefined) return this.#read(id, read);
    this.#link.pause();
    const { clock } = this.#o;
    const sinceUs = clock.monotonicUs();
    this.#answer(id, topic, since);
    this.#rest(clock.monotonicUs() - sinceUs);
  }

  /** Reads no question for a while. @param busyUs - how long the node worked for the last answer */
  #rest(busyUs: number): void {
    this.#link.pause();
    const ms = Math.max(LIMITS.visitorIntervalMs, (PAUSE_FACTOR * busyUs) / 1_000);
    this.#pause = this.#o.scope.after(ms, () => {
      this.#pause = undefined;
      this.#goOn();
    });
  }

  #read(id: number, request: ReadRequest): void {
    const reading = new AbortController();
    const { signal } = reading;
    this.#reading = reading;
    this.#o.scope.spawn(async () => {
      const { clock } = this.#o;
      let busyUs = 0;
      try {
        const parts = await this.#o.read({ link: this.#link, shown: this.#shown }, request, signal);
        let sinceUs = clock.monotonicUs();
        // Each part is made when the loop asks for it.
        for (const part of parts) {
          for (const piece of encodeAnswer(id, Buffer.from(part), { isEnd: false })) this.#send(piece);
          busyUs += clock.monotonicUs() - sinceUs;
          await this.#untilRead(signal);
          // A slow line is not idle.
          this.#wait();
          sinceUs = clock.monotonicUs();
        }
        for (const piece of encodeAnswer(id, NOTHING)) this.#send(piece);
      } catch (cause) {
        if (signal.aborted) return;
        if (!(cause instanceof ReadRefusal)) this.#o.onBug(cause);
        const { code, message } = cause instanceof ReadRefusal ? cause : { code: REFUSAL.noAnswer, message: "a bug" };
        this.#refuse(id, code, message);
      }
      this.#reading = undefined;
      this.#rest(busyUs);
    });
  }

  /** Resolves in a later turn, once the visitor has taken what was sent. @throws the reason of `signal` */
  async #untilRead(signal: AbortSignal): Promise<void> {
    await this.#o.scope.sleep(0, signal);
    if (!this.#isSlow) return;
    const drained = new Promise<void>((resolve) => {
      this.#onRead = resolve;
    });
    await orAborted(drained, signal);
  }

  #answer(id: number, topic: number, since: number): void {
    const text = this.#documentOn(topic, since);
    if (text === undefined) return this.#refuse(id, REFUSAL.noAnswer, `there is no answer on topic ${topic}`);
    if (text.length > LIMITS.inspectionAnswerBytesMax) {
      return this.#refuse(id, REFUSAL.tooLarge, `the answer has ${text.length} bytes`);
    }
    for (const piece of encodeAnswer(id, text)) this.#send(piece);
  }

  #send(piece: Uint8Array): void {
    this.#isSlow = !this.#link.send(INSPECTION_FRAME.answer, piece);
  }

  onDrain(): void {
    this.#isSlow = false;
    this.#onRead();
    this.#goOn();
  }

  end(): void {
    this.#reading?.abort();
    this.#idle?.cancel();
    this.#pause?.cancel();
  }

  #documentOn(topic: number, since: number): Uint8Array | undefined {
    try {
      const document = this.#o.tell(topic, since, this.#link.remoteId);
      return document === undefined ? undefined : Buffer.from(JSON.stringify(document));
    } catch (cause) {
      this.#o.onBug(cause);
      return undefined;
    }
  }

  #refuse(id: number, code: number, reason: string): void {
    this.#link.send(INSPECTION_FRAME.refused, encodeRefused({ id, code, reason }));
  }

  #goOn(): void {
    if (this.#isJudged && this.#pause === undefined && !this.#isSlow) this.#link.resume();
  }

  #wait(): void {
    this.#idle?.cancel();
    this.#idle = this.#o.scope.after(
      LIMITS.visitorIdleMs,
      () => void this.#link.close(CLOSE.success, "nothing was asked"),
    );
  }
}
