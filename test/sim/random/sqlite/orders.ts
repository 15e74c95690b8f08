/** The SQL of the shop, and the record of its requests. All orders conflict over the next number and over one row of stock. */

export const SHOP_MIGRATION = `
  CREATE TABLE orders (number INTEGER PRIMARY KEY, request INT, coupon INT);
  CREATE TABLE stock (units INT CHECK (units >= 0));
  INSERT INTO stock VALUES (20)`;

/** Every request that writes starts with this write. That makes it hot, and its rows give the order of the commits. */
export const PLACE_ORDER = "INSERT INTO orders (request, coupon) VALUES (?, ?) RETURNING number";
export const LAST_ORDER = "SELECT number, request FROM orders ORDER BY number DESC LIMIT 1";
export const READ_STOCK = "SELECT units FROM stock";
export const SOLD_OUT = "sold out";

export type Rows = readonly (readonly number[])[];
export type RunStatement = (sql: string, ...params: number[]) => Promise<Rows>;

export interface Step {
  readonly sql: string;
  readonly params: readonly number[];
  /** Undefined if no result has arrived. */
  result?: Rows | typeof SOLD_OUT;
}

export interface ShopRequest {
  readonly id: number;
  readonly node: string;
  /** Both count the events of the shop. A request whose process has died never ends. */
  readonly startedAt: number;
  endedAt: number;
  /** Of its last run. */
  steps: Step[];
  /** `observed`: it wrote nothing, but its caller got a result or an error that depends on the state. */
  outcome: "committed" | "observed" | "failed" | "unknown";
  /** The log position of its member when its callback last returned. */
  returnedAtPosition?: number;
}

export interface ShopTables {
  readonly orders: readonly { readonly request: number }[];
  readonly stock: readonly { readonly units: number }[];
}

/** Throws SQLite's error if too few units are left. */
export async function buy(run: RunStatement, id: number, coupon = 0): Promise<void> {
  await run(PLACE_ORDER, id, coupon);
  await run("UPDATE stock SET units = units - ? RETURNING units", 1 + (id % 5));
}

/** Computes the new value outside of SQL, like a hot counter. */
export async function restock(run: RunStatement, id: number): Promise<void> {
  const units = Number((await run(READ_STOCK))[0]?.[0]);
  await run(PLACE_ORDER, id, 0);
  await run("UPDATE stock SET units = ? RETURNING units", units + 8);
}

/** Concurrent requests share a coupon, so the reruns of those that lose it only read. */
export async function redeem(run: RunStatement, id: number): Promise<void> {
  const coupon = 1 + Math.floor(id / 16);
  const used = await run("SELECT request FROM orders WHERE coupon = ?", coupon);
  await (used.length === 0 ? buy(run, id, coupon) : run(LAST_ORDER));
}

/** Returns how many orders of other requests these steps have seen. */
export function countOrdersSeen(steps: readonly Step[]): number {
  const step = steps.find(({ sql }) => sql === PLACE_ORDER || sql === LAST_ORDER);
  return Number(step?.result?.[0]?.[0] ?? 0) - (step?.sql === PLACE_ORDER ? 1 : 0);
}
