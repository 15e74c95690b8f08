import type { Answer, Question } from "dns-packet";
import type { Env, Scope, Timer } from "../../env/index.ts";
import type { HostAndPort } from "../../transport/index.ts";
import { encodeResponse, isSameName, type MdnsPacket } from "./packets.ts";
import { SERVICE_TYPES, TTL_SECONDS } from "./records.ts";

export const GROUP: HostAndPort = { host: "224.0.0.251", port: 5_353 };
/** The least time between two multicasts of a record (RFC 6762, section 6). */
const MULTICAST_GAP_MS = 1_000;
/**
 * Responses to ordinary DNS clients (RFC 6762, section 6.7). They are limited because a forged query directs them at
 * another host.
 */
const LEGACY = { ttlSeconds: 10, gapMs: 100 };

/** A delay of 20 to 120 ms, so that hosts that react to the same event do not all send at the same time. */
export function spreadMs({ random }: Env): number {
  return 20 + random.below(101);
}

interface ResponderInit {
  readonly env: Env;
  readonly scope: Scope;
  readonly records: readonly Answer[];
  send(bytes: Uint8Array, to: HostAndPort): void;
}

/**
 * Publishes one node's records on one interface. All of them travel in one multicast packet, even if a query asks for a
 * unicast response, because only one of the processes that share port 5353 on a host would receive that.
 */
export class Responder {
  readonly #init: ResponderInit;
  #pending: Timer | undefined;
  #multicastMs = Number.NEGATIVE_INFINITY;
  #legacyMs = Number.NEGATIVE_INFINITY;

  constructor(init: ResponderInit) {
    this.#init = init;
  }

  /**
   * A call that comes too soon after the last packet is delayed and not dropped, because a node that has just started
   * missed that packet.
   */
  announce(delayMs: number): void {
    const { env, scope, records, send } = this.#init;
    this.#pending ??= scope.after(
      Math.max(delayMs, this.#multicastMs + MULTICAST_GAP_MS - env.clock.monotonicMs()),
      () => {
        this.#pending = undefined;
        this.#multicastMs = env.clock.monotonicMs();
        send(encodeResponse({ answers: [...records] }), GROUP);
      },
    );
  }

  onQuery(query: MdnsPacket, from: HostAndPort): void {
    if (from.port !== GROUP.port) return this.#answerLegacy(query, from);
    const isKnown = (own: Answer): boolean => query.records.some((one) => isSame(one, own) && isFresh(one));
    const asked = query.questions.flatMap((question) => this.#answersTo(question));
    if (!asked.every(isKnown)) this.announce(spreadMs(this.#init.env));
  }

  /** Corrects the caches of other hosts if somebody else withdraws our records (RFC 6762, section 6.6). */
  onResponse({ records }: MdnsPacket): void {
    const expiring = records.filter((record) => !isFresh(record));
    const isHit = this.#instanceRecords().some((own) => expiring.some((one) => isSame(one, own)));
    if (isHit) this.announce(spreadMs(this.#init.env));
  }

  sayGoodbye(): void {
    if (this.#multicastMs === Number.NEGATIVE_INFINITY) return;
    this.#init.send(encodeResponse({ answers: this.#instanceRecords().map((one) => ({ ...one, ttl: 0 })) }), GROUP);
  }

  /** Omits the record that all nodes have in common. */
  #instanceRecords(): readonly Answer[] {
    return this.#init.records.filter(({ name }) => name !== SERVICE_TYPES);
  }

  #answersTo({ name, type }: Question): Answer[] {
    const named = this.#init.records.filter((record) => isSameName(record.name, name));
    const matching = named.filter((record) => record.type !== "NSEC" && [record.type, "ANY"].includes(type));
    return matching.length > 0 ? matching : named.filter((record) => record.type === "NSEC");
  }

  #answerLegacy({ id, questions: [question] }: MdnsPacket, from: HostAndPort): void {
    const { env, records, send } = this.#init;
    if (question === undefined || env.clock.monotonicMs() - this.#legacyMs < LEGACY.gapMs) return;
    const answers = this.#answersTo(question);
    if (answers.length === 0) return;
    this.#legacyMs = env.clock.monotonicMs();
    const additionals = records.filter((one) => ["SRV", "TXT", "A"].includes(one.type) && !answers.includes(one));
    const plain = (record: Answer): Answer => ({ ...record, ttl: LEGACY.ttlSeconds, flush: false }) as Answer;
    const questions = [{ name: question.name, type: question.type }];
    send(encodeResponse({ id, questions, answers: answers.map(plain), additionals: additionals.map(plain) }), from);
  }
}

/** Only pointers need their data compared, because the other records have names that no other node uses. */
function isSame(one: Answer, own: Answer): boolean {
  if (one.type !== own.type || !isSameName(one.name, own.name)) return false;
  return one.type !== "PTR" || own.type !== "PTR" || isSameName(one.data, own.data);
}

function isFresh(record: Answer): boolean {
  return "ttl" in record && (record.ttl ?? 0) >= TTL_SECONDS / 2;
}
