import { checkTags, type Ticket, TicketRenewal, type TicketSource } from "../discovery/index.ts";
import { type Env, LIMITS, type Logger, mosaikError, orAborted, Problems, silentLogger } from "../env/index.ts";
import type { TimerList } from "../groups/index.ts";
import type { Identity, PeerId, Secret, UniqueId } from "../identity/index.ts";
import {
  type Circuit,
  type CountingEndpoint,
  createEndpoint,
  DialError,
  LinkRefused,
  type Transport,
} from "../transport/index.ts";
import { CLOSE, DecodeError, type Link, type LinkClose } from "../wire/index.ts";
import { type ReadCollection, readCollection } from "./collection-schema.ts";
import {
  type BackupAnswer,
  type BackupRequest,
  type CircuitGrant,
  encodeQuestion,
  encodeShown,
  exportedFor,
  exportedForAnyGroup,
  INSPECTION_FRAME,
  INSPECTION_FRAMES,
  INSPECTION_PROTOCOL,
  parseAnswer,
  parseBackupAnswer,
  type Question,
  type ReadRequest,
  type RecoveryRequest,
  type ShownTickets,
  type TimersRequest,
  TOPIC,
} from "./frames.ts";
import { readTimerList } from "./timers-schema.ts";

export interface InspectionClientOptions {
  readonly env: Env;
  readonly identity: Identity;
  /** Only dials. The inspector closes it. */
  readonly transport: Transport;
  readonly network: UniqueId;
  readonly secrets: readonly Secret[];
  /** Receives ticket renewal failures. Default: none. */
  readonly logger?: Logger;
}

/** Why a node could not be queried. */
export type InspectionFailure =
  /** No node answered in time. */
  | "silent"
  /** The node has a different secret, or the inspector has none. */
  | "secret"
  /** The `require` of the node does not admit the inspector. */
  | "not-admitted"
  /** The node is in a different network. */
  | "network"
  /** The node has `inspection: false`. */
  | "cannot-be-asked"
  /** Another node has its address now, as after a restart without `dataDir`. */
  | "replaced"
  /** The node closed the connection or sent an invalid response. */
  | "refused";

/** A node could not be queried. The message is shown to users. */
export class VisitError extends Error {
  override readonly name = "VisitError";
  readonly failure: InspectionFailure;
  /** Why the node rejected a request (`REFUSAL`). Undefined for other failures. */
  readonly code: number | undefined;
  constructor(failure: InspectionFailure, message: string, cause?: unknown, code?: number) {
    super(message, { cause });
    this.failure = failure;
    this.code = code;
  }
}

export const NOT_RELAYED = "does not answer, directly or through its relay";
export const NO_SECRET = "requires a secret, but this command has none: set MOSAIK_SECRET_FILE or MOSAIK_SECRET";

interface Waiting {
  readonly id: number;
  readonly pieces: Uint8Array[];
  bytes: number;
  readonly onPiece: () => void;
  readonly parse: (pieces: readonly Uint8Array[]) => unknown;
  resolve(document: unknown): void;
  reject(cause: unknown): void;
}

/**
 * An inspection client. It proves the network's secret but is not a peer: it is in no catalog or group and does not
 * listen, so no node counts it.
 */
export class InspectionClient {
  readonly #endpoint: CountingEndpoint;
  readonly #selfId: PeerId;
  readonly #hasSecret: boolean;
  readonly #renewal: TicketRenewal;
  /** For each dial through relays that is in flight, the links to those relays. */
  readonly #relays = new Map<PeerId, readonly InspectionLink[]>();
  #tags: readonly string[] = [];
  /** The payload that shows the tickets. Undefined if there is nothing to show. */
  #shown: Uint8Array | undefined;

  constructor({ env, identity, transport, network, secrets, logger = silentLogger }: InspectionClientOptions) {
    const onBug = (cause: unknown): void => logger.error({ cause }, "an inspection failed because of a bug");
    this.#selfId = identity.peerId;
    this.#hasSecret = secrets.length > 0;
    this.#renewal = new TicketRenewal({
      ...{ env, logger, selfId: identity.peerId, problems: new Problems(env.clock, logger), onFailure: onBug },
      show: (tickets) => this.#setCredentials({ tickets, tags: this.#tags }),
    });
    this.#endpoint = createEndpoint({ env, selfId: identity.peerId, transport, network, secrets, logger, onBug });
    this.#endpoint.handle(INSPECTION_PROTOCOL, {
      frameBytesMax: LIMITS.inspectionFrameBytesMax,
      versionMin: 1,
      versionMax: 1,
      features: 0,
      accept: () => ({ refuse: CLOSE.unknownPeer, reason: "an inspection client accepts no connections" }),
      onLink: (link) => link.destroy(),
    });
    this.#endpoint.useCircuits({
      hasRelays: true,
      addressesOf: () => [],
      relaysOf: (peer) => (this.#relays.get(peer) ?? []).map(({ id }) => id),
      request: async (relay, peer, signal) => {
        const visit = this.#relays.get(peer)?.find(({ id }) => id === relay);
        if (visit === undefined) throw new DialError("unreachable", "the dial has ended");
        return visit.circuitTo(peer, signal);
      },
    });
  }

  /**
   * Gets a ticket from each source, presents them to all nodes from now on, and renews them before they expire.
   *
   * @throws `bad-option`, `too-large`
   */
  async present(sources: readonly TicketSource[], tags: readonly string[] = []): Promise<readonly Ticket[]> {
    this.#tags = checkTags(tags);
    const tickets = await this.#renewal.issue(sources);
    this.#setCredentials({ tickets, tags: this.#tags });
    this.#renewal.hold(sources, tickets);
    return tickets;
  }

  /** Whether a linked node has proved the first of this client's secrets. Undefined unless the client has several. */
  acceptsFirstSecret(node: PeerId): boolean | undefined {
    const { secrets, peersWithoutFirstSecret } = this.#endpoint;
    return secrets.length > 1 ? !peersWithoutFirstSecret.includes(node) : undefined;
  }

  #setCredentials(shown: ShownTickets): void {
    const payload = encodeShown(shown);
    if (payload.length > LIMITS.entryBytesMax)
      throw mosaikError("too-large", `tickets and tags exceed ${LIMITS.entryBytesMax} bytes`);
    this.#shown = payload;
  }

  /**
   * Opens a link to a node.
   *
   * @param id - undefined if any node may answer
   * @throws VisitError; the reason of `signal`
   */
  async visit(id: PeerId | undefined, addresses: readonly string[], signal: AbortSignal): Promise<InspectionLink> {
    try {
      const link = await this.#endpoint.dial({ id, addresses }, INSPECTION_PROTOCOL, { signal, isDirect: true });
      return new InspectionLink(link, this.#selfId, () => this.#shown);
    } catch (cause) {
      signal.throwIfAborted();
      throw visitError(cause, this.#hasSecret);
    }
  }

  /**
   * Opens a link to a node through one of these relays. It ends with the link to that relay.
   *
   * @param address - the node's own address, for messages
   * @throws VisitError; the reason of `signal`
   */
  async visitThrough(
    relays: readonly InspectionLink[],
    id: PeerId,
    address: string,
    signal: AbortSignal,
  ): Promise<InspectionLink> {
    this.#relays.set(id, relays);
    try {
      const link = await this.#endpoint.dial({ id, addresses: [] }, INSPECTION_PROTOCOL, { signal });
      return new InspectionLink(link, this.#selfId, () => this.#shown, address);
    } catch (cause) {
      signal.throwIfAborted();
      const error = visitError(cause, this.#hasSecret);
      throw error.failure === "silent" ? new VisitError("silent", NOT_RELAYED, cause) : error;
    } finally {
      this.#relays.delete(id);
    }
  }

  async close(): Promise<void> {
    await Promise.all([this.#renewal.close(), this.#endpoint.close()]);
  }
}

/** An open link to one node, which answers one question after the other. */
export class InspectionLink {
  readonly id: PeerId;
  readonly address: string;
  /** The relay that carries the link. Undefined if it is direct. */
  readonly relay: PeerId | undefined;
  /** The requests for circuits that are in flight, by target. */
  readonly #circuits = new Map<PeerId, (grant: Omit<CircuitGrant, "target">) => void>();
  readonly #link: Link;
  readonly #selfId: PeerId;
  readonly #toShow: () => Uint8Array | undefined;
  #shown: Uint8Array | undefined;
  #questions = 0;
  #waiting: Waiting | undefined;
  #close: LinkClose | undefined;

  /**
   * Must be called in the same event-loop tick in which the link opened.
   *
   * @param toShow - returns the payload with the inspector's latest tickets
   */
  constructor(link: Link, selfId: PeerId, toShow: () => Uint8Array | undefined, address = link.remoteAddress) {
    this.#toShow = toShow;
    this.#link = link;
    this.#selfId = selfId;
    this.id = link.remoteId;
    this.address = address;
    this.relay = link.relay;
    link.start({
      onFrame: (kind, payload) => this.#onFrame(kind, payload),
      onClose: (close) => {
        this.#close = close;
        this.#waiting?.reject(refusedBy(close));
        for (const deny of this.#circuits.values()) deny({ token: new Uint8Array(0), reason: "the link has closed" });
      },
    });
  }

  get isOpen(): boolean {
    return this.#close === undefined;
  }

  /**
   * Asks for a document (`TOPIC`), and returns what the node sent, unchecked. Must not be called again before it ends.
   *
   * @param onPiece - called with each piece of the answer
   * @throws VisitError
   */
  ask(topic: number, since = 0, read?: ReadRequest, onPiece = (): void => {}): Promise<unknown> {
    return this.#sendQuestion({ topic, since, read }, onPiece);
  }

  /**
   * Like `ask`, for the report, the events or the history.
   *
   * @param groupSecrets - they are proved, and not sent. Unless this is undefined, the answer includes the hidden
   * groups that this client could observe
   */
  askAboutGroups(topic: number, since: number, groupSecrets: readonly Secret[] | undefined): Promise<unknown> {
    const groupProofs = this.isOpen
      ? groupSecrets?.map((secret) => secret.prove(this.#selfId, exportedForAnyGroup(this.#link)))
      : undefined;
    return this.#sendQuestion({ topic, since, groupProofs });
  }

  #sendQuestion(question: Omit<Question, "id">, onPiece = (): void => {}): Promise<unknown> {
    return new Promise((resolve, reject) => {
      if (this.#close !== undefined) return reject(refusedBy(this.#close));
      const id = ++this.#questions;
      const parse = question.backup === undefined ? parseAnswer : parseBackupAnswer;
      this.#waiting = { id, pieces: [], bytes: 0, onPiece, parse, resolve, reject };
      const shown = this.#toShow();
      if (shown !== undefined && shown !== this.#shown) this.#link.send(INSPECTION_FRAME.tickets, shown);
      this.#shown = shown;
      this.#link.send(INSPECTION_FRAME.ask, encodeQuestion({ ...question, id }));
    });
  }

  /**
   * Asks what a collection holds.
   *
   * @param secret - the group's own secret, if it has one. It is proved, and not sent
   * @param onPiece - called with each piece of the answer
   * @throws VisitError, DecodeError
   */
  async read(
    request: Omit<ReadRequest, "proof">,
    secret: Secret | undefined,
    onPiece?: () => void,
  ): Promise<ReadCollection> {
    const proof = this.#proofOf(secret, request.group);
    const topic = request.page === undefined ? TOPIC.content : TOPIC.jobs;
    return readCollection(await this.ask(topic, 0, { ...request, proof }, onPiece));
  }

  /** @throws VisitError, DecodeError */
  async listTimers(request: Omit<TimersRequest, "proof">, secret: Secret | undefined): Promise<TimerList> {
    const timers = { ...request, proof: this.#proofOf(secret, request.group) };
    return readTimerList(await this.#sendQuestion({ topic: TOPIC.timers, since: 0, timers }));
  }

  /**
   * Plans or runs a recovery, and returns what the node sent, unchecked.
   *
   * @throws VisitError
   */
  recover(request: Omit<RecoveryRequest, "proof">, secret: Secret | undefined): Promise<unknown> {
    const recovery = { ...request, proof: this.#proofOf(secret, request.group) };
    return this.#sendQuestion({ topic: TOPIC.recovery, since: 0, recovery });
  }

  /**
   * Runs a step of a backup. The answer's document is unchecked.
   *
   * @throws VisitError
   */
  backUp(request: Omit<BackupRequest, "proof">, secret: Secret | undefined): Promise<BackupAnswer> {
    const backup = { ...request, proof: this.#proofOf(secret, request.group) };
    return this.#sendQuestion({ topic: TOPIC.backup, since: 0, backup }) as Promise<BackupAnswer>;
  }

  #proofOf(secret: Secret | undefined, group: UniqueId): Uint8Array {
    return secret?.prove(this.#selfId, exportedFor(this.#link, group)) ?? new Uint8Array(0);
  }

  /**
   * Asks a relay that has answered a question for a circuit. May be called while a question is in flight.
   *
   * @throws DialError; the reason of `signal`
   */
  async circuitTo(target: PeerId, signal: AbortSignal): Promise<Circuit> {
    if (!this.isOpen) throw new DialError("unreachable", "the link has closed");
    const granted = new Promise<Omit<CircuitGrant, "target">>((resolve) => this.#circuits.set(target, resolve));
    this.#link.send(INSPECTION_FRAME.circuit, INSPECTION_FRAMES.circuit.encode(target));
    const { token, reason } = await orAborted(granted, signal).finally(() => this.#circuits.delete(target));
    if (token.length === 0) throw new DialError("unreachable", reason);
    return { relay: this.id, address: this.address, token };
  }

  async close(): Promise<void> {
    await this.#link.close(CLOSE.success, "seen enough");
  }

  /** Closes the link immediately. */
  destroy(): void {
    this.#link.destroy();
  }

  /** @throws DecodeError */
  #onFrame(kind: number, payload: Uint8Array): void {
    const waiting = this.#waiting;
    if (kind === INSPECTION_FRAME.grant) {
      const grant = INSPECTION_FRAMES.grant.decode(payload);
      return this.#circuits.get(grant.target)?.(grant);
    }
    if (kind === INSPECTION_FRAME.refused) {
      const { id, code, reason } = INSPECTION_FRAMES.refused.decode(payload);
      if (id === waiting?.id)
        waiting.reject(new VisitError("refused", `rejected the request: ${code} ${reason}`, undefined, code));
      return;
    }
    if (kind !== INSPECTION_FRAME.answer) return;
    const { id, isLast, bytes } = INSPECTION_FRAMES.answer.decode(payload);
    if (waiting === undefined || id !== waiting.id)
      throw new DecodeError("received a response without a matching request");
    // Each chunk extends the timeout, so empty chunks could keep a response open forever.
    if (!isLast && bytes.length === 0) throw new DecodeError("received an empty response chunk");
    waiting.bytes += bytes.length;
    if (waiting.bytes > LIMITS.inspectionAnswerBytesMax) throw new DecodeError("the response is too large");
    waiting.pieces.push(bytes.slice());
    waiting.onPiece();
    if (!isLast) return;
    const document = waiting.parse(waiting.pieces);
    this.#waiting = undefined;
    waiting.resolve(document);
  }
}

function refusedBy({ code, reason }: LinkClose): VisitError {
  // The endpoint of a node cuts a peer that is not admitted with `unknownPeer`.
  if (code === CLOSE.notAdmitted || code === CLOSE.unknownPeer)
    return new VisitError("not-admitted", "does not admit this command");
  if (code === CLOSE.undecided) return new VisitError("refused", "cannot validate tickets right now: see its log");
  return new VisitError("refused", `closed the connection: ${code} ${reason}`);
}

function visitError(cause: unknown, hasSecret: boolean): VisitError {
  if (cause instanceof LinkRefused) {
    const { code, reason } = cause.close;
    if (code === CLOSE.invalidProof)
      return new VisitError("secret", hasSecret ? "has a different secret" : NO_SECRET, cause);
    if (code === CLOSE.differentNetwork) return new VisitError("network", "is in a different network", cause);
    return new VisitError("refused", `rejects inspection clients: ${code} ${reason}`, cause);
  }
  if (cause instanceof DialError && cause.failure === "alpn-refused") {
    return new VisitError("cannot-be-asked", "cannot be queried: it has `inspection: false`", cause);
  }
  if (cause instanceof DialError && cause.failure === "handshake-failed") {
    return new VisitError("refused", "is not a mosaik node", cause);
  }
  if (cause instanceof DialError && cause.failure === "wrong-peer") {
    return new VisitError("replaced", "is gone, and another node has its address", cause);
  }
  if (cause instanceof DialError) return new VisitError("silent", "does not answer", cause);
  throw cause;
}
