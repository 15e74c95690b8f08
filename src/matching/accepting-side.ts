import { type AdmissionRule, asList, type Peer } from "../discovery/index.ts";
import type { Scope } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import { type AdmissionDecision, type AdmissionEffect, ConsumerAdmission } from "./consumer-admission.ts";
import { candidateOf, type MatchingContext, MatchingDriver, type OwnerName } from "./driver.ts";

export interface AcceptingSideOptions<Client> {
  readonly context: MatchingContext;
  readonly scope: Scope;
  readonly whose: OwnerName;
  readonly require: AdmissionRule;
  /** Counts links, not peers. Undefined: no limit. */
  readonly maxConsumers: number | undefined;
  /** Called when a client that had to wait is admitted. */
  readonly onAdmitted: (client: Client) => void;
  /** Called when a client has lost its slot. The owner has to close its link. */
  readonly onRevoked: (client: Client, code: number, reason: string) => void;
  /** Called after a peer was checked again, or all peers if `id` is undefined. */
  readonly onChange: (id: PeerId | undefined) => void;
}

/**
 * The accepting side: a stream's producer or a service's server. It feeds the catalog to `ConsumerAdmission`, and
 * reports which clients may stay. A client is the owner's state for one incoming link. The owner closes the links,
 * because a server has to answer the running calls first.
 */
export class AcceptingSide<Client> {
  readonly #options: AcceptingSideOptions<Client>;
  readonly #admission: ConsumerAdmission<Client>;
  readonly #driver: MatchingDriver<AdmissionEffect<Client>>;
  readonly #unsubscribe: readonly (() => void)[];

  constructor(options: AcceptingSideOptions<Client>) {
    const { context, scope, whose, require, maxConsumers, onAdmitted, onRevoked, onChange } = options;
    const { directory } = context;
    const validators = [...asList(require.ticket)];
    this.#options = options;
    this.#admission = new ConsumerAdmission({ rule: require, needsTickets: validators.length > 0, maxConsumers });
    this.#driver = new MatchingDriver({
      ...{ context, scope, whose, validators },
      core: this.#admission,
      perform: (effect) =>
        effect.type === "admit" ? onAdmitted(effect.key) : onRevoked(effect.key, effect.code, effect.reason),
    });
    this.#unsubscribe = [
      directory.onChange(({ entry }) => this.refresh(entry.id)),
      directory.onSelfChange(() => this.refresh(directory.selfId)),
      directory.onReevaluate(() => {
        this.#admission.reevaluate(this.#driver.nowMs);
        this.#driver.settle();
        onChange(undefined);
      }),
      // Any peer may connect, and its round trip has to be known before it is admitted.
      ...(require.maxRttMs === undefined ? [] : [directory.measure(() => true)]),
    ];
  }

  /** Stops following the catalog. No client is admitted later or revoked after this. */
  stop(): void {
    this.#driver.end();
    for (const unsubscribe of this.#unsubscribe) unsubscribe();
  }

  /** Whether the catalog has this peer. `enter` rejects it otherwise. */
  isKnown(id: PeerId): boolean {
    return candidateOf(this.#options.context.directory, id) !== undefined;
  }

  /** The entry by which the clients of a peer were last checked, even if the peer has left the catalog. */
  peer(id: PeerId): Peer | undefined {
    return this.#admission.peer(id);
  }

  /** Gives a new client a slot, unless it is rejected. Act on the decision, then call `settle`. */
  enter(client: Client, id: PeerId): AdmissionDecision {
    return this.#admission.enter(client, candidateOf(this.#options.context.directory, id), this.#driver.nowMs);
  }

  /** Starts the checks that a new client waits for. */
  settle(): void {
    this.#driver.settle();
  }

  /** Frees the slot of a client whose link has ended. */
  leave(client: Client): void {
    this.#admission.leave(client, this.#driver.nowMs);
    this.#driver.settle();
  }

  /** Checks a peer again, by its newest entry. */
  refresh(id: PeerId): void {
    const candidate = candidateOf(this.#options.context.directory, id);
    if (candidate === undefined) this.#admission.onGone(id, this.#driver.nowMs);
    else this.#admission.onPeer(candidate, this.#driver.nowMs);
    this.#driver.settle();
    this.#options.onChange(id);
  }
}
