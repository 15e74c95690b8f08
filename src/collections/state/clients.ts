import { CallResults } from "./call-results.ts";
import type { Write } from "./command-types.ts";
import { SESSION, Sessions } from "./sessions.ts";

/**
 * An idle client that holds nothing is forgotten after this time. All members must agree on it, so it never changes.
 */
const FORGET_AFTER_MS = 600_000;
/**
 * The memory limit for values kept for their callers, such as taken items. Beyond it, the oldest are dropped until half
 * is free. Nearly all of those belong to processes that are gone. All members must agree on it, so it never changes.
 */
const KEPT_BYTES_MAX = 16 * 1_048_576;

/** A process that writes to the group, as the group knows it. */
export interface Client {
  readonly id: number;
  /** The group's time of its last command. */
  heardMs: number;
  /** The client's longest lease. The client is remembered for at least that long. */
  leaseMsMax: number;
  /** The outcomes of its latest calls. */
  readonly answers: CallResults;
}

/** @param onGrowth - see `CallResults` */
export function newClient(id: number, heardMs: number, onGrowth: (bytes: number) => void = () => {}): Client {
  return { id, heardMs, leaseMsMax: 0, answers: new CallResults(onGrowth) };
}

/** The processes that write to the group, each identified by a random number. */
export class Clients {
  /** Has the clients that are remote. A session is added before its client is opened. */
  readonly sessions = new Sessions();
  readonly #clients = new Map<number, Client>();
  /** The memory of the values that are kept for all clients, except for sessions. */
  #keptBytes = 0;
  /** The sender of the last command, which nearly always sent the next one too. */
  #latest: Client | undefined;

  readonly #onGrowth = (bytes: number): void => {
    this.#keptBytes += bytes;
  };

  get all(): Iterable<Client> {
    return this.#clients.values();
  }

  get(id: number): Client | undefined {
    return this.#clients.get(id);
  }

  /**
   * Records a client's activity, and drops the answers that it has received.
   *
   * @returns undefined for an unknown client
   */
  recordWrite({ client: id, settled, doubtful }: Write, timeMs: number): Client | undefined {
    const client = this.#latest?.id === id ? this.#latest : this.#clients.get(id);
    if (client === undefined) return undefined;
    this.#latest = client;
    client.heardMs = timeMs;
    client.answers.settle(settled, doubtful);
    return client;
  }

  open(id: number, heardMs: number): Client {
    const client = newClient(id, heardMs, this.#isRemote(id) ? undefined : this.#onGrowth);
    this.#clients.set(id, client);
    this.#latest = client;
    return client;
  }

  /** Forgets the oldest values that are kept, if there are too many. */
  shed(): void {
    if (this.#keptBytes <= KEPT_BYTES_MAX) return;
    const members = [...this.#clients.values()].filter(({ id }) => !this.#isRemote(id));
    const sizes = members.flatMap(({ answers }) => [...answers.sizes()]);
    let left = this.#keptBytes;
    const last = sizes
      .sort((a, b) => a.position - b.position)
      .find(({ bytes }) => (left -= bytes) <= KEPT_BYTES_MAX / 2);
    for (const { answers } of members) answers.shed(last?.position ?? Number.POSITIVE_INFINITY);
  }

  /** The time of the client's last command, or a time long ago for an unknown client. */
  heardMs(id: number): number {
    return this.#clients.get(id)?.heardMs ?? 0;
  }

  /** When the client is forgotten if it stays idle. Undefined if it is forgotten already. */
  dueOf(client: object): number | undefined {
    const { id, heardMs, leaseMsMax } = client as Client;
    const idleMs = this.#isRemote(id) ? SESSION.forgetAfterMs : FORGET_AFTER_MS;
    return this.#clients.get(id) === client ? heardMs + Math.max(leaseMsMax, idleMs) : undefined;
  }

  remove(id: number): void {
    if (this.#isRemote(id)) this.sessions.remove(id);
    else this.#keptBytes -= this.#clients.get(id)?.answers.bytes ?? 0;
    this.#clients.delete(id);
    this.#latest = undefined;
  }

  /** For an export. The clients stay, so that their locks last as long as their leases. */
  endSessions(): void {
    for (const { id, answers } of this.all) {
      if (this.#isRemote(id)) answers.clear();
      this.sessions.remove(id);
    }
  }

  #isRemote(id: number): boolean {
    return this.sessions.get(id) !== undefined;
  }
}
