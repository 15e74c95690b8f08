import { asList, type DiscoveryService, type Ticket, TicketRenewal } from "../discovery/index.ts";
import { type Env, type Logger, mosaikError, type ProblemReporter } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import type { CountingEndpoint } from "../transport/index.ts";
import {
  type CheckedOptions,
  type CheckedUpdate,
  checkListen,
  checkNetworkUpdate,
  checkSearches,
  type NetworkUpdate,
  warnOfAdvertise,
} from "./options.ts";
import { inSlot } from "./worker-slots.ts";

export interface LiveOptionUpdatesInit {
  readonly env: Env;
  readonly logger: Logger;
  readonly problems: ProblemReporter;
  readonly selfId: PeerId;
  readonly endpoint: CountingEndpoint;
  readonly discovery: DiscoveryService;
  /** The startup options, and the tickets that their sources returned. */
  readonly options: CheckedOptions;
  readonly tickets: readonly Ticket[];
  readonly onFailure: (cause: unknown) => void;
}

/** Changes the options of a running node: those that `network.update` names, and its tickets before they expire. */
export class LiveOptionUpdates {
  readonly #init: LiveOptionUpdatesInit;
  readonly #renewal: TicketRenewal;
  #require: CheckedOptions["require"];
  /**
   * Resolves when the latest update that waits for its tickets is applied, or has failed. Undefined if there is none.
   */
  #waiting: Promise<unknown> | undefined;
  #isClosed = false;

  constructor(init: LiveOptionUpdatesInit) {
    this.#init = init;
    this.#require = init.options.require;
    this.#renewal = new TicketRenewal({ ...init, show: init.discovery.changeTickets });
    this.#renewal.hold(init.options.tickets, init.tickets);
  }

  get ticketEndMs(): number {
    return this.#renewal.endMs;
  }

  /** Whether the network's `require` has `ticket` now. */
  get requiresTicket(): boolean {
    return asList(this.#require.ticket).length > 0;
  }

  /** Updates take effect in the order of their calls. Each one does so completely or not at all. */
  async update(given: NetworkUpdate): Promise<void> {
    const change = inSlot(this.#init.options.slot, checkNetworkUpdate(given));
    // A revocation must not wait for an issuer that an earlier update is calling.
    const isEmpty = Object.values(change).every((value) => value === undefined);
    if (isEmpty || (change.tickets === undefined && this.#waiting === undefined))
      return this.#applyUpdate(change, []).evaluated;
    const applied = Promise.resolve(this.#waiting).then(async () =>
      this.#applyUpdate(change, await this.#renewal.issue(change.tickets ?? [])),
    );
    const waiting = applied
      .catch(() => {})
      .then(() => {
        if (this.#waiting === waiting) this.#waiting = undefined;
      });
    this.#waiting = waiting;
    await (await applied).evaluated;
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#renewal.close();
  }

  /**
   * Everything that can fail comes first.
   *
   * @returns `evaluated`, which resolves when the rules have been evaluated
   */
  #applyUpdate(change: CheckedUpdate, tickets: readonly Ticket[]): { readonly evaluated: Promise<void> } {
    const { endpoint, discovery, options } = this.#init;
    if (this.#isClosed) throw mosaikError("closed", "the network is closed");
    const { secrets = endpoint.secrets, require = this.#require } = change;
    checkListen({ secrets, require, listen: options.listen }, options.insecure || undefined);
    if (change.bootstrap !== undefined) checkSearches({ bootstrap: change.bootstrap, secrets, listen: options.listen });
    if (change.tickets !== undefined) {
      discovery.changeTickets(tickets);
      this.#renewal.hold(change.tickets, tickets);
    }
    this.#require = require;
    if (change.secrets !== undefined) endpoint.replaceSecrets(secrets);
    if (change.advertise !== undefined) endpoint.advertise(change.advertise);
    warnOfAdvertise(change.advertise, this.#init.logger);
    return { evaluated: discovery.update(change) };
  }
}
