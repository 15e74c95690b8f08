// A client of examples/http-service.ts, whose replies are the count after each write.
import { deepEqual, equal, ok } from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../namespaces/eventually.ts";
import { PATIENCE_MS } from "./guest.ts";

/** Sends one request at a time, and records each acknowledged write. Addresses are `HOST:PORT`. */
export class RecordingClient {
  #acknowledged: number[] = [];
  /** Writes that have failed since the last acknowledged one, and may have been counted. */
  #unknown = 0;

  /** The count after the last acknowledged write. */
  get count(): number {
    return this.#acknowledged.at(-1) ?? 0;
  }

  /** @throws if the write fails, or its count shows that an earlier one was lost or counted twice */
  async write(address: string): Promise<void> {
    this.#record(await this.#post(address));
  }

  /** Waits until each address is ready, and checks that it has exactly the recorded writes. */
  async verify(...addresses: readonly string[]): Promise<void> {
    ok(addresses.length > 0, "there is no address to verify");
    for (const address of addresses) {
      await untilReady(address);
      this.#checkCount(Number(await eventually(() => request(address, "GET", "/"), PATIENCE_MS, 1_000)), 0);
    }
  }

  /** Writes to the addresses in turn while `action` runs. @throws if a write fails */
  async writeDuring(addresses: readonly string[], action: () => Promise<unknown>): Promise<void> {
    const failures: string[] = [];
    let isDone = false;
    const writeAll = async (): Promise<void> => {
      for (let turn = 0; !isDone; turn++, await sleep(1_000)) {
        const address = addresses[turn % addresses.length] as string;
        await this.#post(address).then(
          (count) => this.#record(count),
          (error) => failures.push(`${error}`),
        );
      }
    };
    const results = await Promise.allSettled([writeAll(), action().finally(() => (isDone = true))]);
    for (const result of results) if (result.status === "rejected") throw result.reason;
    deepEqual(failures, []);
  }

  /** Forgets the writes after `count`, which a restore has undone on purpose. */
  rollBackTo(count: number): void {
    this.#acknowledged = this.#acknowledged.filter((one) => one <= count);
    this.#unknown = 0;
  }

  async #post(address: string): Promise<number> {
    try {
      return Number(await request(address, "POST", "/"));
    } catch (error) {
      this.#unknown++;
      throw error;
    }
  }

  #record(count: number): void {
    this.#checkCount(count, 1);
    this.#acknowledged.push(count);
    this.#unknown = 0;
  }

  #checkCount(count: number, added: number): void {
    const least = this.count + added;
    ok(count >= least, `an acknowledged write is lost: the count is ${count} instead of ${least}`);
    ok(count <= least + this.#unknown, `a write was counted twice: the count is ${count} instead of ${least}`);
  }
}

export async function untilReady(address: string): Promise<void> {
  await eventually(() => request(address, "GET", "/readyz?group=visits"), PATIENCE_MS, 1_000);
}

async function request(address: string, method: string, path: string): Promise<string> {
  const options = { method, headers: { connection: "close" }, signal: AbortSignal.timeout(120_000) };
  const response = await fetch(`http://${address}${path}`, options);
  const text = await response.text();
  equal(response.status, 200, `${method} ${address}${path}: ${response.status} ${text}`);
  return text;
}
