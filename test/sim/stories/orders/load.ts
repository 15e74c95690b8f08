// The customers who place orders, and the operator who cancels, deletes and retries their jobs.
import { type CommandOf, MosaikError } from "../../../../src/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import { FINAL } from "./ledger.ts";
import type { ordersOf } from "./machine.ts";
import { ignoreExpected, type Member, type Service } from "./service.ts";

type Command = CommandOf<ReturnType<typeof ordersOf>>;

const CUSTOMERS = [
  "accepts",
  "waits",
  "postpones",
  "hurries",
  "accepts when due",
  "postpones when due",
  "has a bad card",
] as const;
/** Each is a kind of job and how it fails. */
const FAILURES = [
  ["charge", "error"],
  ["charge", "cancelled"],
  ["charge", "deleted"],
  ["refund", "unavailable"],
] as const;

/** A healthy order ends within this time. Its customer can postpone the timeout until 8 seconds after placing it. */
const BOUND_MS = 15_000;

export class Load {
  /** Only `onEnd` reports such jobs, so they start after the deploy. */
  hasFailures = false;
  readonly #service: Service;
  #orders = 0;
  /** The members that take orders, while all orders must be healthy. */
  #serving: readonly Member[] | undefined;

  constructor(service: Service) {
    this.#service = service;
    this.#spawn(() => this.#operate());
  }

  /** Places orders while `work` runs, and then waits until their customers are done. */
  async during(work: () => Promise<void>): Promise<void> {
    const { sim } = this.#service;
    let isOver = false;
    const customers: Promise<void>[] = [];
    this.#spawn(async () => {
      for (; !isOver; await sim.sleep(sim.random() * 800)) customers.push(this.#spawn(() => this.#visit()));
    });
    await work();
    isOver = true;
    await Promise.all(customers);
  }

  /** Like `during`, but no command may fail, and each order must end within the bound. */
  async promptly(work: () => Promise<void>, members = this.#service.members): Promise<void> {
    this.#serving = members;
    await this.during(work);
    this.#serving = undefined;
  }

  /** @throws RunViolation unless the order ends within the bound, which starts now */
  async expectEnd(id: string): Promise<void> {
    const { sim, ledger } = this.#service;
    for (let waitedMs = 0; !FINAL.some((status) => status === ledger.statusOf(id)); waitedMs += 250) {
      if (waitedMs >= BOUND_MS) {
        const text = `${id} is ${ledger.statusOf(id) ?? "not placed"} after ${waitedMs} ms`;
        throw new RunViolation("order-ends-promptly", text);
      }
      await sim.sleep(250);
    }
  }

  /** Places an order that its customer then leaves alone. Call it while the group is online. */
  async place(timeoutMs: number, failure?: "worker-lost"): Promise<string> {
    const id = `order-${++this.#orders}`;
    if (failure !== undefined) this.#service.ledger.causes.set(`charge ${id}`, failure);
    await this.execute({ place: { id, timeoutMs, attempts: failure === undefined ? null : 1 } }, 30_000);
    return id;
  }

  async execute(command: Command, timeoutMs: number): Promise<void> {
    const member = this.#service.pick(this.#serving ?? this.#service.members);
    await member.run(({ orders }) => orders.execute(command, { timeoutMs }));
  }

  /** Sends a customer's command, which the order's state may reject. */
  async send(command: Command): Promise<void> {
    if (this.#serving === undefined) return this.execute(command, 3_000).catch(ignoreExpected);
    await this.execute(command, BOUND_MS).catch((cause: unknown) => {
      if (MosaikError.is(cause, "command-rejected")) return;
      throw new RunViolation("order-ends-promptly", `${JSON.stringify(command)} has failed: ${cause}`, cause);
    });
  }

  async #visit(): Promise<void> {
    const { sim, provider, ledger, races } = this.#service;
    const number = ++this.#orders;
    const id = `order-${number}`;
    const send = (command: Command) => this.send(command);
    const between = (fromMs: number, toMs: number): number => this.#service.between(fromMs, toMs);
    const isHealthy = this.#serving !== undefined;
    const ended = isHealthy ? this.#spawn(() => this.expectEnd(id)) : undefined;
    // The lengths have no common factor, so each customer meets each failure.
    const customer = CUSTOMERS[number % CUSTOMERS.length];
    const failure = this.hasFailures && !isHealthy ? FAILURES[number % (2 * FAILURES.length + 1)] : undefined;
    if (failure !== undefined) ledger.causes.set(`${failure[0]} ${id}`, failure[1]);
    if (customer === "has a bad card") provider.badCards.add(id);
    if (customer === "accepts when due") races.set(id, { accept: id });
    if (customer === "postpones when due") races.set(id, { reschedule: { id, timeoutMs: between(500, 2_000) } });
    await send({ place: { id, timeoutMs: between(1_000, 4_000), attempts: null } });
    if (customer === "hurries") await send({ reschedule: { id, timeoutMs: between(0, 200) } });
    await sim.sleep(between(200, 2_000));
    if (customer === "accepts") await send({ accept: id });
    if (customer === "postpones") await send({ reschedule: { id, timeoutMs: between(2_000, 6_000) } });
    await ended;
  }

  /** It acts on what it finds, so it repeats whatever a crash or the restore has undone. */
  async #operate(): Promise<void> {
    const { sim, ledger, members } = this.#service;
    const deadline = { timeoutMs: 3_000 };
    for (;;) {
      await sim.sleep(sim.random() * 1_500);
      if (!this.hasFailures) continue;
      const round = this.#service.pick(members).run(async ({ orders, jobs, charge, refund }) => {
        if (jobs.state !== "online") return;
        for (const { id } of [...charge.jobs("waiting"), ...charge.jobs("running")]) {
          const cause = ledger.causes.get(`charge ${id}`);
          if (cause === "cancelled") await charge.cancel(id, deadline);
          if (cause === "deleted") await charge.delete(id, deadline);
        }
        for (const { id, value } of [...refund.jobs("failed")])
          if ((await orders.query({ status: value }, deadline)).result === "stuck") await refund.retry(id, deadline);
      });
      await round.catch(ignoreExpected);
    }
  }

  #spawn(work: () => Promise<void>): Promise<void> {
    return work().catch((error: unknown) => this.#service.sim.simulation.world.fail(error));
  }
}
