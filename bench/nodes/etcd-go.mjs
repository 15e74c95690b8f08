// Drives the program in `bench/etcd-go`, which makes and times the calls. It exits with this process, because its input then closes.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { countLatency, countOperations } from "./measure.mjs";

export class EtcdGoClient {
  #child;
  #results;

  constructor({ program, urls }) {
    this.#child = spawn(program, urls, { stdio: ["pipe", "pipe", "inherit"] });
    // If the program has exited, `#ask` reports that.
    this.#child.stdin.on("error", () => {});
    this.#results = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]();
  }

  start() {
    return once(this.#child, "spawn");
  }

  pid() {
    return this.#child.pid;
  }

  /** Writes per second. */
  puts(role, inFlight, durationMs) {
    return this.#sample({ call: "puts", role, inFlight, durationMs });
  }

  /** Linearizable reads per second. */
  gets(role, inFlight, durationMs) {
    return this.#sample({ call: "gets", role, inFlight, durationMs });
  }

  /** Starts `count` writes concurrently. @returns the milliseconds until all are acknowledged */
  async burst(role, count, valueBytes) {
    return (1_000 * count) / (await this.#sample({ call: "puts", role, inFlight: count, durationMs: 0, valueBytes }));
  }

  async lead(role) {
    await this.#ask({ call: "lead", role });
  }

  async #ask(request) {
    this.#child.stdin.write(`${JSON.stringify({ valueBytes: 256, ...request, role: String(request.role) })}\n`);
    const { done, value } = await this.#results.next();
    if (done) throw new Error(`etcd's Go client exited during ${JSON.stringify(request)}`);
    return JSON.parse(value);
  }

  async #sample(request) {
    const { count, perSecond, p99Ms } = await this.#ask(request);
    countOperations(count);
    // The meter reads the p99 after each sample, so this one value is its p99.
    countLatency(p99Ms);
    return perSecond;
  }
}
