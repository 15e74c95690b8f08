import { peekEntry } from "../../../../src/discovery/catalog/index.ts";
import { DISCOVERY_PROTOCOL, decodeNews, FRAME } from "../../../../src/discovery/index.ts";
import { type PeerId, UniqueId } from "../../../../src/identity/index.ts";
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import type { Connection, Transport } from "../../../../src/transport/index.ts";
import { ByteReader, CLOSE, type Frame, FrameDecoder, KIND } from "../../../../src/wire/index.ts";
import type { Exclusion } from "./model.ts";
import type { Forgery } from "./plan.ts";
import { type AccessStage, violate } from "./stage.ts";

export const NETWORK = UniqueId.from("simulated");
const FRAME_BYTES_MAX = 1 << 24;
/** More connections than these from one peer that is out, to one member, are a storm. */
const STORM = { connections: 60, withinMs: 10_000 };
const INVARIANTS = {
  stranger: "access-strangers",
  lapse: "access-ends",
  revocation: "access-revoked",
  "withdrawn-key": "access-revoked",
  "forgotten-secret": "access-revoked",
} as const satisfies Record<Exclusion, string>;

/** A member's end of one connection. */
interface Line {
  readonly node: SimulatedNode;
  readonly connection: Connection;
  readonly isDialled: boolean;
  /** The member has sent more than an introduction. */
  hasCarried: boolean;
}

/**
 * Judges each frame that a member sends, at the moment when it leaves. So the judgement needs no allowance for bytes in flight, and covers
 * every protocol, whether or not the receiver's program would show what it got.
 */
export class Wiretap {
  /** What each outsider presents. */
  readonly forgeries = new Map<PeerId, Forgery>();
  readonly #stage: AccessStage;

  constructor(stage: AccessStage) {
    this.#stage = stage;
  }

  /** Must be called before the transport listens or dials. */
  attach(node: SimulatedNode, transport: Transport): void {
    const [dial, listen] = [transport.dial.bind(transport), transport.listen.bind(transport)];
    const tap = (connection: Connection, isDialled: boolean): Connection =>
      this.#tap({ node, connection, isDialled, hasCarried: false });
    transport.dial = async (...call) => tap(await dial(...call), true);
    const knocksUs = new Map<PeerId, number[]>();
    transport.listen = (protocols, take) =>
      listen(protocols, (connection) => {
        this.#countKnock(node, connection, knocksUs);
        take(tap(connection, false));
      });
  }

  /** @param knocksUs - the times of the latest connections of each peer that is out */
  #countKnock(node: SimulatedNode, { remoteId, remoteAddress }: Connection, knocksUs: Map<PeerId, number[]>): void {
    const { model, simulation } = this.#stage;
    if (model.exclusionOf(node, remoteId) === undefined) return;
    const { nowUs } = simulation.world;
    const times = [...(knocksUs.get(remoteId) ?? []).filter((atUs) => nowUs - atUs < STORM.withinMs * 1_000), nowUs];
    knocksUs.set(remoteId, times);
    if (times.length <= STORM.connections) return;
    violate(this.#stage, "access-no-storm", `${remoteAddress} dialled ${node.name} ${times.length} times in a row`);
  }

  #tap(line: Line): Connection {
    const { connection, node } = line;
    const { life } = node.machine;
    const write = connection.write.bind(connection);
    const decoder = new FrameDecoder(FRAME_BYTES_MAX);
    connection.write = (bytes) => {
      if (node.machine.life !== life) return write(bytes);
      decoder.push(Uint8Array.from(bytes));
      for (let frame = decoder.next(); frame !== undefined; frame = decoder.next()) this.#onFrame(line, frame);
      return write(bytes);
    };
    return connection;
  }

  #onFrame(line: Line, frame: Frame): void {
    const { node, connection } = line;
    const { protocol, remoteId } = connection;
    if (frame.kind === KIND.close) return this.#onClose(line, new ByteReader(frame.payload).varint());
    // The hello of discovery tells a clock. The hellos of other protocols tell of groups and streams.
    const isHello = frame.kind === KIND.hello && protocol !== DISCOVERY_PROTOCOL;
    if (frame.kind < KIND.first && !isHello) return;
    const { model } = this.#stage;
    // A dialler sends its hello before it can know whether a member of its catalog still has one of its secrets.
    const isBlind = isHello && line.isDialled && !this.forgeries.has(remoteId);
    const exclusion = isBlind ? model.exclusionByRuleOf(node, remoteId) : model.exclusionOf(node, remoteId);
    if (this.#isIntroduction(line, frame, exclusion)) return;
    line.hasCarried ||= !isHello;
    if (exclusion === undefined) return;
    const what = `${node.name} sent a frame of kind ${frame.kind} of ${protocol} to ${connection.remoteAddress}`;
    violate(this.#stage, INVARIANTS[exclusion], `${what}, which is out: ${exclusion}`);
  }

  /** A dialer presents its tickets to any peer, but its entry only to an outsider that has proved the secret. */
  #isIntroduction({ node, connection, isDialled }: Line, { kind, payload }: Frame, exclusion?: Exclusion): boolean {
    if (!isDialled || connection.protocol !== DISCOVERY_PROTOCOL) return false;
    if (kind === FRAME.tickets) return true;
    if (kind !== FRAME.news || exclusion === undefined) return false;
    if (!this.#stage.plan.hasSecret || this.forgeries.get(connection.remoteId) === "wrong-secret") return false;
    return decodeNews(payload, NETWORK).every((one) => one.type === "entry" && peekEntry(one.bytes).id === node.peerId);
  }

  #onClose({ node, connection, hasCarried }: Line, code: number): void {
    const { model, spared, count } = this.#stage;
    const { remoteId, protocol, remoteAddress } = connection;
    if (code === CLOSE.success || code === CLOSE.gracefulShutdown) return;
    const forgery = this.forgeries.get(remoteId);
    const reason = model.reasonToCut(node, remoteId);
    if (forgery !== undefined && reason !== undefined) count(`forged-${forgery}`);
    if (!hasCarried) return;
    if (reason !== undefined && reason !== "stranger") count(reason);
    if (!spared.has(node.peerId) || !spared.has(remoteId)) return;
    violate(this.#stage, "access-cuts-nothing", `${node.name} closed ${protocol} to ${remoteAddress} with ${code}`);
  }
}
