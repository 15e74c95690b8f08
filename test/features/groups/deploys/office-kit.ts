// A ticket office whose builds differ in the price, on nodes that keep their disks from one build to the next.
import { deepEqual, ok } from "node:assert/strict";
import { THIS_CODE } from "../../../../src/groups/index.ts";
import {
  type AnyMachine,
  defineMachine,
  defineQueue,
  emit,
  type Group,
  MosaikError,
  setTimer,
} from "../../../../src/index.ts";
import { type NodeDisk, SimDisk } from "../../../../src/storage/index.ts";
import { FileDisk } from "../../../sim/disks/file-disk.ts";
import { expectErrors, type NodeOptions, type Nodes } from "../../../support/groups/nodes.ts";

export const VOTERS: readonly string[] = ["ada", "bob", "cyd"];
export const Receipts = defineQueue<{ id: string; cents: number }>("receipts");
export const REMINDER_MS = 700;

export interface Build {
  readonly cents?: number;
  /** Version 2 gives each order the field `hall`, with a migration. */
  readonly version?: 1 | 2;
  /** More fields of `state()`, which no command uses. */
  readonly fields?: readonly string[];
  /** Each order emits a receipt, and sets a timer. */
  readonly hasEffects?: boolean;
}
export type Order = { cents: number; sales: number; reminders: number; hall?: string };

export function office({ cents = 200, version = 1, fields = [], hasEffects = false }: Build = {}) {
  return defineMachine("office", {
    version,
    migrations:
      version === 1 ? {} : { 2: ({ orders }) => orders.forEach((order: Order) => void (order.hall = "main")) },
    emits: [Receipts],
    idempotency: { keepMs: 86_400_000 },
    onTimer: (id) => ({ remind: id }),
    state: () => ({ orders: new Map<string, Order>(), ...Object.fromEntries(fields.map((name) => [name, []])) }),
    commands: {
      buy({ orders }, id: string, context) {
        orders.set(id, {
          cents,
          sales: (orders.get(id)?.sales ?? 0) + 1,
          reminders: 0,
          ...(version === 2 && { hall: "main" }),
        });
        if (hasEffects) emit(context, Receipts, { id, cents });
        if (hasEffects) setTimer(context, id, context.timeMs + REMINDER_MS);
        return cents;
      },
      remind: ({ orders }, id: string) => ++(orders.get(id) as Order).reminders,
    },
    queries: { orders: ({ orders }) => orders },
  });
}
export type Office = Group<ReturnType<typeof office>>;

export interface StartOptions extends Pick<NodeOptions, "create" | "hasUnseenHistory"> {
  readonly acceptHistory?: number | undefined;
}

/** The members of one group, and the prices that their callers were told. A node named `observer` is one. */
export class Service {
  readonly groups = new Map<string, Office>();
  readonly disks = new Map<string, NodeDisk>();
  readonly told = new Map<string, number>();
  /** The ids of all orders, acknowledged or not. */
  readonly tried: string[] = [];
  readonly answers: [id: string, cents: number][] = [];
  readonly voters: readonly string[];
  readonly #nodes: Nodes;
  readonly #storage: "stores" | "files" | "memory";
  #count = 0;

  constructor(nodes: Nodes, voters = VOTERS, storage: "stores" | "files" | "memory" = "stores") {
    this.#nodes = nodes;
    this.voters = voters;
    this.#storage = storage;
  }

  of(name: string): Office {
    return this.groups.get(name) as Office;
  }

  async stop(...names: readonly string[]): Promise<void> {
    await Promise.all(names.filter((name) => this.#nodes.has(name)).map((name) => this.#nodes.network(name).close()));
    for (const name of names) this.groups.delete(name);
  }

  crash(...names: readonly string[]): void {
    for (const name of names) {
      this.#nodes.kill(name);
      this.disks.get(name)?.crash();
      this.groups.delete(name);
    }
  }

  /** Stops the member first, if it runs. */
  async start(name: string, machine: AnyMachine, { acceptHistory, ...options }: StartOptions = {}): Promise<Office> {
    await this.stop(name);
    const random = this.#nodes.world.random.fork(`${name}/${this.#count++}`);
    if (this.#storage !== "memory" && !this.disks.has(name))
      this.disks.set(name, this.#storage === "files" ? new FileDisk(random) : new SimDisk(name, random));
    const code = { ...THIS_CODE, compareEveryMs: 3_000 };
    const { groups } = await this.#nodes.start(name, { disk: this.disks.get(name), code, ...options });
    const role = name === "observer" ? ({ leadership: "observer" } as const) : { expect: this.voters.length };
    const group = groups.join("office", { ...role, machine, ...(acceptHistory && { acceptHistory }) });
    this.groups.set(name, group as unknown as Office);
    return this.of(name);
  }

  /** Stops these members together, and starts them again. */
  async restart(names: readonly string[], ...build: [machine: AnyMachine, options?: StartOptions]): Promise<void> {
    await this.stop(...names);
    for (const name of names) await this.start(name, ...build);
  }

  /** Restarts these members one at a time. Each must become ready. */
  async roll(names: readonly string[], ...build: [machine: AnyMachine, options?: StartOptions]): Promise<void> {
    for (const name of names) {
      await this.start(name, ...build);
      await this.ready(name);
    }
  }

  async ready(...names: readonly string[]): Promise<void> {
    const isReady = (name: string): boolean => this.#nodes.network(name).status().ready;
    const areReady = await this.#becomes(() => names.every(isReady));
    ok(areReady, `not all of these are ready:\n${names.map((name) => `${name}: ${this.problemOf(name)}`).join("\n")}`);
  }

  async #becomes(condition: () => boolean): Promise<boolean> {
    const endMs = this.#nodes.nowMs() + 40_000;
    await this.#nodes.until(() => condition() || this.#nodes.nowMs() >= endMs);
    return condition();
  }

  async buy(name: string, count = 1): Promise<void> {
    for (let left = count; left > 0; left--) {
      const id = `order-${this.#count++}`;
      this.tried.push(id);
      await this.order(name, id);
    }
  }

  /** An order that is repeated must get its first answer. */
  async order(name: string, id: string): Promise<void> {
    const { result } = await this.of(name).execute({ buy: id }, { idempotencyKey: id });
    if (!this.told.has(id)) this.told.set(id, result);
    this.answers.push([id, result]);
  }

  problemOf(name: string): string {
    const { problems } = this.#nodes.network(name).status();
    return problems.find(({ code }) => code === "history-changed")?.message ?? "";
  }

  /** Waits until this member reports `history-changed`. @returns the number that accepts the change */
  async numberOf(name: string): Promise<number> {
    ok(await this.#becomes(() => this.problemOf(name) !== ""), `${name} reports no changed history`);
    return Number(/MOSAIK_ACCEPT_HISTORY=(\d+)/.exec(this.problemOf(name))?.[1]);
  }

  /** Checks that these members serve every price that a caller was told. */
  async expectPrices(...names: readonly string[]): Promise<void> {
    await this.ready(...names);
    for (const name of names) {
      const told = [...this.told, ...this.answers];
      const { result } = await this.of(name).query("orders", { timeoutMs: 30_000 });
      const changed = told.filter(([id, cents]) => result.get(id)?.cents !== cents);
      deepEqual(changed, [], `${name} has changed acknowledged orders`);
    }
  }

  /** The nodes that have logged a difference of any kind. */
  get reporters(): readonly string[] {
    const lines = this.#nodes.log.filter(({ message }) => /gave a different|replicas differ/.test(message));
    return [...new Set(lines.map(({ node }) => node))].sort();
  }

  /** Allows the errors of members that have halted. */
  expectHalts(): void {
    const lines = this.#nodes.log.filter(({ level, message }) => level === "error" && /previous build/.test(message));
    expectErrors(this.#nodes, ...lines.map(({ message }) => message));
  }
}

/** A service whose members run the first build, and have sold some tickets. */
export async function openOffice(nodes: Nodes, ...options: [voters?: readonly string[], storage?: "files" | "memory"]) {
  const service = new Service(nodes, ...options);
  await service.restart(service.voters, office());
  await service.ready(...service.voters);
  await service.buy("ada", 3);
  await nodes.sleep(1_000);
  return service;
}

export const isRefusal =
  (message: RegExp) =>
  (error: unknown): boolean =>
    MosaikError.is(error, "machine-failed") && error.outcome === "not-applied" && message.test(error.message);
