// A chat room: a list holds the history, and a map with leased keys holds who is here.
import { randomUUID } from "node:crypto";
import { type CollectionGroup, defineList, defineMap, MosaikError, type Network } from "mosaik";

export type Message = Readonly<{ id: string; atMs: number; name: string; text: string }>;

export interface RoomListener {
  message(message: Message): void;
  presence(name: string, isHere: boolean): void;
  connection(isOnline: boolean): void;
}

const HISTORY = 200;
/** How long a participant is still listed after a crash. */
const LEASE_MS = 8_000;
/** Longer than a leader election, so the group gets the chance to repair itself first. */
const REJOIN_AFTER_MS = 3_000;
const TICK_MS = 200;

const Messages = defineList<Message>("messages", { maxLength: HISTORY });
/** Names by peer id. */
const People = defineMap<string, string>("people");

export class Room {
  readonly #network: Network;
  readonly #name: string;
  readonly #listener: RoomListener;
  /** The messages that this participant has seen, by id, oldest first. */
  readonly #seen = new Map<string, Message>();
  /** The messages that the group may not have yet. */
  readonly #outbox = new Set<Message>();
  #people = new Map<string, string>();
  #group: CollectionGroup | undefined;
  #writing: Promise<void> | undefined;
  #isClosed = false;

  constructor(network: Network, name: string, listener: RoomListener) {
    this.#network = network;
    this.#name = name;
    this.#listener = listener;
  }

  get isOnline(): boolean {
    return this.#group?.state === "online";
  }

  get names(): readonly string[] {
    return [...this.#people.values()];
  }

  /** Sends a message, or queues it while the room is offline. */
  say(text: string): void {
    this.#outbox.add({ id: randomUUID(), atMs: Date.now(), name: this.#name, text });
    void this.#write();
  }

  /** Resolves after `close`. Whenever the group breaks, this participant drops its replica and joins again. */
  async run(): Promise<void> {
    while (!this.#isClosed) {
      // With `expect: 1` the first participant does not have to wait for others. The price is that two groups can form.
      const group = this.#network.collections.join("room", { expect: 1, formation: "allowed" });
      this.#group = group;
      for (const message of [...this.#seen.values()].slice(-HISTORY)) this.#outbox.add(message);
      await Promise.all([this.#read(group).catch(ignoreClosed), this.#attend(group)]);
    }
  }

  /** Makes a last attempt to send, then leaves. Returns how many of this participant's messages were not delivered. */
  async close(): Promise<number> {
    await this.#writing;
    await this.#write();
    this.#isClosed = true;
    return [...this.#outbox].filter(({ id }) => !this.#seen.has(id)).length;
  }

  /** Reports the history, and then each new message, until the group closes. */
  async #read(group: CollectionGroup): Promise<void> {
    await group.when.online();
    for await (const change of group.collection(Messages).watch({ since: 0 })) {
      if (change.type !== "insert" || this.#seen.has(change.value.id)) continue;
      this.#seen.set(change.value.id, change.value);
      if (this.#seen.size > 2 * HISTORY) this.#seen.delete(this.#seen.keys().next().value as string);
      this.#listener.message(change.value);
    }
  }

  /** Takes part in the group, and closes it once it has lost its quorum or split in two. */
  async #attend(group: CollectionGroup): Promise<void> {
    const people = group.collection(People);
    const { clock } = this.#network;
    // After a rejoin the others need a moment to register, and should not be reported as gone meanwhile.
    let graceMs = this.#people.size > 0 ? LEASE_MS / 2 : 0;
    for (let brokenMs = 0; brokenMs < REJOIN_AFTER_MS && !this.#isClosed; await clock.sleep(TICK_MS)) {
      const isSplit = this.#network.status().problems.some(({ code }) => code === "rival");
      const isLeaderless = group.voters > 0 && !this.isOnline;
      brokenMs = isSplit || isLeaderless ? brokenMs + TICK_MS : 0;
      this.#listener.connection(this.isOnline);
      if (!this.isOnline) continue;
      graceMs -= TICK_MS;
      this.#setPeople(new Map(graceMs > 0 ? [...this.#people, ...people] : people));
      void this.#write();
    }
    await group.close();
    // The others give up at about the same time. Joining before they have done so would lead back into the broken group.
    if (!this.#isClosed) await clock.sleep(1_000);
  }

  #setPeople(people: Map<string, string>): void {
    for (const [id, name] of this.#people) if (!people.has(id)) this.#listener.presence(name, false);
    for (const [id, name] of people) if (!this.#people.has(id)) this.#listener.presence(name, true);
    this.#people = people;
  }

  /** Runs one write at a time. If it fails because the group went offline or closed, a later tick repeats it. */
  #write(): Promise<void> {
    this.#writing ??= this.#registerAndSend()
      .catch((error) => {
        if (!MosaikError.is(error)) throw error;
      })
      .finally(() => (this.#writing = undefined));
    return this.#writing;
  }

  async #registerAndSend(): Promise<void> {
    const group = this.#group;
    if (group?.state !== "online") return;
    const { peerId } = this.#network;
    const people = group.collection(People);
    if (!people.has(peerId)) await people.set(peerId, this.#name, { leaseMs: LEASE_MS });
    if (this.#outbox.size === 0) return;

    const messages = group.collection(Messages);
    const batch = [...this.#outbox].sort((a, b) => a.atMs - b.atMs);
    // The transaction prevents duplicates after a retry, and when several participants restore the same history.
    await group.transaction((on) => {
      const ids = new Set([...messages].map(({ id }) => id));
      const oldestMs = messages.length < HISTORY ? 0 : (messages.at(0)?.atMs ?? 0);
      for (const message of batch) {
        const isEvicted = this.#seen.has(message.id) && message.atMs <= oldestMs;
        if (!ids.has(message.id) && !isEvicted) on(messages).push(message);
      }
    });
    if (group === this.#group) for (const message of batch) this.#outbox.delete(message);
  }
}

function ignoreClosed(error: unknown): void {
  if (!MosaikError.is(error, "closed")) throw error;
}
