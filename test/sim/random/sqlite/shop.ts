import * as kysely from "kysely";
import { MosaikError, type SeededRandom } from "../../../../src/env/index.ts";
import type { Queryable } from "../../../../src/sqlite/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import { comes } from "../nodes/operators.ts";
import { shuffled } from "../scaling/fleet.ts";
import { type Home, isAlive, pause } from "./members.ts";
import {
  buy,
  countOrdersSeen,
  LAST_ORDER,
  PLACE_ORDER,
  type RunStatement,
  redeem,
  restock,
  type ShopRequest,
  type ShopTables,
  SOLD_OUT,
  type Step,
} from "./orders.ts";
import type { Shipments } from "./shipments.ts";
import { type BankContext, EXPLAINED, isExplained, isUnknown } from "./teller.ts";

/** The concurrent customers of each member in a rush. The first two members have enough conflicts for group commit. */
const CUSTOMERS = [12, 10, 2];
const REQUESTS_PER_CUSTOMER = 2;
const PEAK_WITHIN_MS = 2_000;
const DECLINED = new Error("declined");
const ABANDONED = new Error("abandoned");

type Send = (sql: string, params: number[]) => Promise<{ readonly rows: readonly unknown[] }>;

/** Sends short rushes of conflicting requests, because a steady load of them would be expensive to simulate. */
export class Shop {
  readonly requests: ShopRequest[] = [];
  readonly #context: BankContext;
  readonly #shipments: Shipments | undefined;
  readonly #random: SeededRandom;
  readonly #customers = new Set<{ readonly home: Home }>();
  #events = 0;

  constructor(context: BankContext, shipments: Shipments | undefined) {
    this.#context = context;
    this.#shipments = shipments;
    this.#random = context.members.simulation.random.fork("shop");
  }

  get isIdle(): boolean {
    return [...this.#customers].every(({ home }) => !isAlive(home));
  }

  /** Starts a rush, and resolves in the middle of it, so that a fault can follow. */
  async startRush(): Promise<void> {
    const { members } = this.#context;
    const homes = shuffled(this.#random, members.homes);
    const customers = homes.flatMap((home, at) => Array.from({ length: CUSTOMERS[at] ?? 0 }, () => ({ home })));
    const peak = this.requests.length + (customers.length * this.#random.between(12, 19)) / 10;
    for (const customer of customers) {
      this.#customers.add(customer);
      this.#visit(customer.home).then(
        () => this.#customers.delete(customer),
        (error: unknown) => members.simulation.world.fail(error),
      );
    }
    await comes(members, PEAK_WITHIN_MS, () => this.requests.length >= peak, 2);
    members.holder ??= homes[0]?.node;
  }

  /** Counts the orders whose callback saw the previous order, although its member had applied nothing since that one's callback returned. */
  countGroupedOrders({ orders }: ShopTables): number {
    const commits = orders.map(({ request }) => this.requests[request] as ShopRequest);
    return commits.filter(({ node, returnedAtPosition }, at) => {
      const previous = commits[at - 1];
      if (returnedAtPosition === undefined || previous?.node !== node) return false;
      return previous.returnedAtPosition === returnedAtPosition;
    }).length;
  }

  async #visit(home: Home): Promise<void> {
    for (let count = 0; count < REQUESTS_PER_CUSTOMER && isAlive(home); count++) {
      await pause(home, 1);
      const request: ShopRequest = {
        id: this.requests.length,
        node: home.node.name,
        startedAt: ++this.#events,
        endedAt: Number.POSITIVE_INFINITY,
        steps: [],
        outcome: "unknown",
      };
      this.requests.push(request);
      request.outcome = await this.#outcomeOf(home, request);
      request.endedAt = ++this.#events;
      if (request.outcome === "observed") await this.#checkCommitted(home, request);
    }
  }

  async #outcomeOf(home: Home, request: ShopRequest): Promise<ShopRequest["outcome"]> {
    const { members, operations, phase, hasRegions } = this.#context;
    const what = `request ${request.id}`;
    const controller = new AbortController();
    if (this.#random.chance(1, 12))
      void pause(home, this.#random.between(1, 150)).then(() => controller.abort(ABANDONED));
    try {
      await members.waits.watch(home.node, what, this.#send(home, request, controller.signal));
      operations.ok++;
      return hasOrdered(request.steps) ? "committed" : "observed";
    } catch (error) {
      if (error instanceof RunViolation) throw error;
      operations[isUnknown(error) ? "unknown" : "notApplied"]++;
      if (error === DECLINED || (isRejected(error, "check") && request.steps.at(-1)?.result === SOLD_OUT))
        return "observed";
      const isProvoked = controller.signal.aborted && (error === ABANDONED || isUnknown(error));
      if (!isProvoked && !isExplained(error, { phase, hasRegions }) && !isRejected(error, "conflict"))
        throw new RunViolation("unexplained-failure", `${what} on ${request.node}: ${error}`, error);
      return isUnknown(error) ? "unknown" : "failed";
    }
  }

  async #send(home: Home, request: ShopRequest, signal: AbortSignal): Promise<void> {
    const kind = this.#random.below(16);
    if (kind === 0) await startRun(request, senderOf(home.db))(LAST_ORDER);
    else if (kind === 1) await startRun(request, senderOf(home.db))(PLACE_ORDER, request.id, 0);
    else if (kind === 2) {
      await using connection = home.db.connect();
      await connection.query("BEGIN");
      await buy(startRun(request, senderOf(connection)), request.id);
      await connection.query("COMMIT");
    } else if ((await this.#transact(home, request, signal)) !== request.steps)
      throw new RunViolation("transactions", `request ${request.id} returned the value of an earlier run`);
  }

  #transact(home: Home, request: ShopRequest, signal: AbortSignal): Promise<readonly Step[]> {
    const { db } = home;
    const work = this.#random.pick([buy, buy, restock, redeem]);
    const isDeclined = this.#random.chance(1, 7);
    // A pause ends group commit on its member for a minute, so only the last rush has any.
    const pauses = this.#context.phase === "calm" && this.#random.chance(1, 25);
    const callback = async (tx: object, send: Send): Promise<readonly Step[]> => {
      const run = startRun(request, async (sql, params) => {
        if (pauses && this.#random.chance(1, 2)) await pause(home, this.#random.between(1, 60));
        return send(sql, params);
      });
      const { steps } = request;
      await work(run, request.id);
      if (hasOrdered(steps)) await this.#shipments?.addOrder(home, tx, request.id);
      if (isDeclined) throw DECLINED;
      request.returnedAtPosition = db.group.position;
      return steps;
    };
    if (this.#random.chance(1, 3))
      return home
        .kyselyOf<kysely.Kysely<object>>(kysely, db)
        .transaction()
        .execute((tx) => callback(tx, (sql, params) => tx.executeQuery(kysely.CompiledQuery.raw(sql, params))));
    const options = { signal, ...(this.#random.chance(3, 4) && home.optimistic) };
    return db.transaction((tx) => callback(tx, senderOf(tx)), options);
  }

  /** The replay cannot tell whether a write that a caller saw was committed only later, but the member's own copy can. */
  async #checkCommitted({ node, db }: Home, { id, steps }: ShopRequest): Promise<void> {
    // A repair may replace the file with an older one.
    if (this.#context.members.tampered.has(node)) return;
    try {
      const { rows } = await db.query<{ number: number }>(LAST_ORDER, [], { consistency: "weak" });
      const [seen, committed] = [countOrdersSeen(steps), rows[0]?.number ?? 0];
      if (seen <= committed) return;
      const text = `the caller of request ${id} saw ${seen} orders, but ${node.name} has committed ${committed}`;
      throw new RunViolation("transactions", text);
    } catch (error) {
      if (!MosaikError.is(error, ...EXPLAINED)) throw error;
    }
  }
}

/** Forgets the request's previous run, and returns a function that records the statements of the new one. */
function startRun(request: ShopRequest, send: Send): RunStatement {
  const steps: Step[] = [];
  request.steps = steps;
  return async (sql, ...params) => {
    const step: Step = { sql, params };
    steps.push(step);
    try {
      const rows = (await send(sql, params)).rows.map((row) => Object.values(row as Record<string, number>));
      step.result = rows;
      return rows;
    } catch (error) {
      if (isRejected(error, "check")) step.result = SOLD_OUT;
      throw error;
    }
  };
}

function senderOf(target: Pick<Queryable, "query">): Send {
  return (sql, params) => target.query(sql, params);
}

function hasOrdered(steps: readonly Step[]): boolean {
  return steps.some(({ sql }) => sql === PLACE_ORDER);
}

function isRejected(error: unknown, reason: string): boolean {
  return MosaikError.is(error, "command-rejected") && error.details.reason === reason;
}
