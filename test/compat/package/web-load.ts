// Sends a steady stream of requests to examples/web-app, and remembers what it acknowledged.
import { deepEqual, equal, ok } from "node:assert/strict";
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

export interface Failure {
  readonly startMs: number;
  readonly endMs: number;
  /** Undefined if no worker answered. */
  readonly status: number | undefined;
  readonly message: string;
}

/** Each request has a new connection, so that pm2 chooses a worker for it. @throws with `status`, unless that is 200 */
export async function ask<T>(port: number, method: string, path: string, cookie = "") {
  const options = { host: "127.0.0.1", port, method, path, agent: false, headers: { cookie } };
  const sent = request({ ...options, signal: AbortSignal.timeout(15_000) }).end();
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  const [body, status] = [await text(response), response.statusCode];
  if (status !== 200) throw Object.assign(new Error(`${method} ${path}: ${body.slice(0, 400)}`), { status });
  return { body: JSON.parse(body) as T, cookie: response.headers["set-cookie"]?.[0]?.split(";")[0] ?? "" };
}

export class WebLoad {
  readonly failures: Failure[] = [];
  readonly #port: number;
  readonly #perSecond: number;
  readonly #sessions: { readonly user: string; readonly cookie: string }[] = [];
  readonly #notes: string[] = [];
  readonly #mails: { readonly id: string; readonly cookie: string | undefined }[] = [];
  #count = 0;
  /**
   * The duration of the slowest successful request. If it is several seconds, the machine is overloaded and connections are queuing in pm2.
   * A connection that a closing worker hands back waits in that queue twice, so it times out first.
   */
  #slowestMs = 0;

  constructor(port: number, perSecond = 100) {
    this.#perSecond = perSecond;
    this.#port = port;
  }

  /** Keeps up the rate while `work` runs, however slow the answers are, and then waits for all of them. */
  async during(work: () => Promise<void>): Promise<void> {
    if (this.#sessions.length === 0) await this.#send(this.#count++);
    const [startMs, sent] = [performance.now(), [] as Promise<void>[]];
    const timer = setInterval(() => {
      while (sent.length < ((performance.now() - startMs) * this.#perSecond) / 1_000) sent.push(this.#sendAndRecord());
    }, 10);
    await work().finally(() => clearInterval(timer));
    await Promise.all(sent);
  }

  async checkNotes(port = this.#port): Promise<void> {
    const { body } = await ask<{ id: string }[]>(port, "GET", "/notes", this.#sessions[0]?.cookie);
    const stored = new Set(body.map(({ id }) => id));
    deepEqual(
      this.#notes.filter((id) => !stored.has(id)),
      [],
      "acknowledged writes were lost",
    );
  }

  async checkSessions(): Promise<void> {
    for (const { user, cookie } of this.#sessions)
      equal((await ask<{ user: string }>(this.#port, "GET", "/me", cookie)).body.user, user);
  }

  /** Every mail is sent, after a retry. The jobs of a killed worker first wait for its lease to expire. */
  async checkMails(): Promise<void> {
    ok(this.#mails.length > 0);
    const signal = AbortSignal.timeout(60_000);
    for (const { id, cookie } of this.#mails) {
      const path = `/mails/${encodeURIComponent(id)}`;
      const look = async () => (await ask<{ state: string; attempts: number }>(this.#port, "GET", path, cookie)).body;
      while ((await look()).state !== "done") await sleep(100, undefined, { signal });
      ok((await look()).attempts >= 2, `mail ${id} was not retried`);
    }
  }

  toString(): string {
    return `${this.#count} requests, ${this.#sessions.length} sessions, ${this.#notes.length} notes, ${this.#mails.length} mails, ${this.failures.length} failures, slowest success ${Math.round(this.#slowestMs)} ms`;
  }

  async #sendAndRecord(): Promise<void> {
    const startMs = performance.now();
    await this.#send(this.#count++).then(
      () => {
        this.#slowestMs = Math.max(this.#slowestMs, performance.now() - startMs);
      },
      ({ status, message }) => this.failures.push({ startMs, endMs: performance.now(), status, message }),
    );
  }

  async #send(number: number): Promise<void> {
    const { cookie } = this.#sessions[number % this.#sessions.length] ?? {};
    if (number % 20 === 0) {
      const user = `user-${number}`;
      this.#sessions.push({ user, cookie: (await ask(this.#port, "POST", `/login/${user}`)).cookie });
    } else if (number % 20 === 10) {
      const { body } = await ask<{ id: string }>(this.#port, "POST", `/invite/guest-${number}`, cookie);
      this.#mails.push({ id: body.id, cookie });
    } else if (number % 2 === 1) {
      await ask(this.#port, "PUT", `/notes/${number}`, cookie);
      this.#notes.push(`${number}`);
    } else await ask(this.#port, "GET", number % 4 === 0 ? "/me" : "/stats", cookie);
  }
}
