import type { Scope, Timer } from "../../env/index.ts";
import { addressOf, type Contact } from "./addresses-and-ids.ts";
import type { DhtClient } from "./client.ts";
import type { SlotEntry } from "./slots.ts";

const CHECK_MS = 10_000;
/**
 * By then running nodes have restored their records: the time between two checks, the wait for the traffic budget, and
 * one repeated packet.
 */
export const RESTORE_MS = 22_000;
/** One copy is enough for a reader to find the record. */
const WATCHED_MAX = 3;

interface Watched {
  readonly contact: Contact;
  isChecking: boolean;
  isSilent: boolean;
}

/**
 * Restores this node's record on the nodes of a private DHT, which a restart empties. Reading all slots that often
 * would exceed the budget.
 */
export class RecordWatch {
  readonly #scope: Scope;
  readonly #client: DhtClient;
  readonly #onChange: (isLost: boolean) => void;
  #entry: SlotEntry | undefined;
  #watched: readonly Watched[] = [];
  #timer: Timer | undefined;

  /** @param onChange - a DHT node has lost the record, or has stopped answering */
  constructor(scope: Scope, client: DhtClient, onChange: (isLost: boolean) => void) {
    this.#scope = scope;
    this.#client = client;
    this.#onChange = onChange;
  }

  /**
   * Routers come first, because a new node starts there. One that is down stays, because it may return empty.
   *
   * @param holders - they have `entry`
   */
  watch(entry: SlotEntry, holders: readonly Contact[]): void {
    const before = new Map(this.#watched.map((one) => [addressOf(one.contact), one]));
    const current = holders.map(
      (contact) => before.get(addressOf(contact)) ?? { contact, isChecking: false, isSilent: false },
    );
    const rankOf = ({ contact }: Watched): number => (this.#client.isRouter(contact) ? 0 : 1);
    this.#watched = [...new Set([...current, ...this.#watched])]
      .sort((a, b) => rankOf(a) - rankOf(b))
      .slice(0, WATCHED_MAX);
    this.#entry = entry;
    this.#timer ??= this.#scope.every(CHECK_MS, () => {
      for (const one of this.#watched) this.#scope.spawn(() => this.#checkHolder(one));
    });
  }

  /**
   * Follows a renewal. After a move to a different slot, the previous record is watched until the new one has been read
   * back.
   */
  onWrite(entry: SlotEntry): void {
    if (entry.slot === this.#entry?.slot) this.#entry = entry;
  }

  stop(): void {
    this.#entry = undefined;
    this.#watched = [];
  }

  async #checkHolder(watched: Watched): Promise<void> {
    if (this.#entry === undefined || watched.isChecking) return;
    watched.isChecking = true;
    const state = await this.#client.restore(this.#entry, watched.contact);
    watched.isChecking = false;
    if (this.#scope.isClosed || !this.#watched.includes(watched)) return;
    const wasSilent = watched.isSilent;
    watched.isSilent = state === "silent";
    if (state === "taken") this.#watched = this.#watched.filter((other) => other !== watched);
    if (state !== "stored" && !(wasSilent && watched.isSilent)) this.#onChange(state !== "silent");
  }
}
