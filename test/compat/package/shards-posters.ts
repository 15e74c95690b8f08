// Clients of the chat in docs/guides/sharding.md, which remember what it has acknowledged.
import { deepEqual, ok } from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "./recipe-processes.ts";
import type { ShardProcesses } from "./shards-processes.ts";

/** Enough for each shard to have one. */
const ROOMS = Array.from({ length: 64 }, (_, at) => `room ${at}`);
const CLIENTS = 4;
const PAUSE_MS = 50;
const ATTEMPTS_MAX = 100;
/** This share of the posts is sent again although it was acknowledged, as a proxy might. */
const REPEAT_EVERY = 5;

export class Posters {
  acknowledged = 0;
  /** The requests that failed, and were sent again. */
  retries = 0;
  readonly #chat: ShardProcesses;
  readonly #prefix: string;
  /** Each room has one client, so its messages must be in exactly this order. */
  readonly #messages = new Map<string, string[]>(ROOMS.map((room) => [room, []]));
  #requests = 0;

  constructor(chat: ShardProcesses, prefix = "post") {
    this.#chat = chat;
    this.#prefix = prefix;
  }

  /** Resolves once `work` has ended, and each post has been acknowledged. */
  async postDuring(work: () => Promise<unknown>): Promise<void> {
    let isOver = false;
    const clients = Array.from({ length: CLIENTS }, async (_, client) => {
      for (let at = client; !isOver; at += CLIENTS) await this.#post(ROOMS[at % ROOMS.length] as string);
    });
    const working = work().finally(() => {
      isOver = true;
    });
    await Promise.all([working, ...clients]);
  }

  async untilPostedToAll(): Promise<void> {
    const before = [...this.#messages.values()].map((messages) => ({ messages, count: messages.length }));
    await until(async () => before.every(({ messages, count }) => messages.length > count));
  }

  /** Checks that each room has each acknowledged message once, in order, and no other. */
  async checkRooms(): Promise<void> {
    for (const [room, messages] of this.#messages) deepEqual(await this.#send("GET", { room }), messages, room);
  }

  async #post(room: string): Promise<void> {
    const messages = this.#messages.get(room) as string[];
    const id = `${this.#prefix} ${messages.length}`;
    const text = `${id} in ${room}?`;
    await this.#send("PUT", { room, id, text });
    messages.push(text);
    if (++this.acknowledged % REPEAT_EVERY === 0) await this.#send("PUT", { room, id, text });
    await sleep(PAUSE_MS);
  }

  async #send(method: string, fields: Record<string, string>): Promise<unknown> {
    for (let attempt = 1; ; attempt++) {
      const ready = [...this.#chat.ready];
      const url = `${this.#chat.urlOf(ready[this.#requests++ % ready.length] as number)}/?${new URLSearchParams(fields)}`;
      try {
        const request = fetch(url, { method });
        this.#chat.pending.add(request);
        const response = await request.finally(() => this.#chat.pending.delete(request));
        const body = await response.text();
        ok(response.ok, `${response.status} ${body}`);
        return JSON.parse(body);
      } catch (error) {
        if (attempt === ATTEMPTS_MAX) throw error;
        console.log(`${method} ${url} is sent again: ${(error as Error).cause ?? (error as Error).message.trim()}`);
        this.retries++;
        await sleep(PAUSE_MS);
      }
    }
  }
}
