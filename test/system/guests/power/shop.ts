// The service whose power is cut: the only voter of a state machine, a map and a database. It is compiled against the packed library.
import { createHash } from "node:crypto";
import { defineMachine, defineMap, Network } from "mosaik";
import { defineDatabase, openDatabase } from "mosaik/sqlite";

export type Store = "machine" | "map" | "database";

export interface Shop extends AsyncDisposable {
  readonly nodeId: string;
  /** Stores `id`, with a value that follows from it. */
  readonly write: Record<Store, (id: number) => Promise<unknown>>;
  /** Returns the stored ids. @throws if a value is wrong */
  readonly read: Record<Store, () => Promise<readonly number[]>>;
  untilOnline(): Promise<unknown>;
}

const PATIENT = { timeoutMs: 300_000 };
/** Frequent snapshots and checkpoints, so that many cuts interrupt one. */
const GROUP = { expect: 1, tuning: { snapshotEveryEntries: 24 }, ...PATIENT };

/** From 32 bytes to many sectors. */
const textOf = (id: number): string =>
  createHash("md5")
    .update(String(id))
    .digest("hex")
    .repeat(id % 7 === 0 ? 500 : 1 + (id % 40));

type Row = { id: number; text: string };

const Rows = defineMachine("rows", {
  state: () => ({ rows: [] as Row[] }),
  commands: { add: ({ rows }, row: Row) => rows.push(row) },
  queries: { all: ({ rows }) => rows },
});
const Orders = defineDatabase("orders", {
  migrations: [
    `CREATE TABLE orders (id INT, text TEXT); CREATE INDEX by_id ON orders (id);
     CREATE TABLE total (count INT); INSERT INTO total VALUES (0)`,
  ],
});

export async function openShop(dataDir: string): Promise<Shop> {
  const network = await Network.create("shop", { dataDir, listen: "127.0.0.1:0", secret: "only for this local test" });
  const machine = network.groups.join("machine", { machine: Rows, ...GROUP });
  const collections = network.collections.join("collections", GROUP);
  const map = collections.collection(defineMap<string, string>("texts"));
  const database = openDatabase(network, Orders, GROUP);
  const select = async <T>(sql: string): Promise<readonly T[]> => (await database.query(sql, [], PATIENT)).rows as T[];
  return {
    nodeId: network.peerId,
    write: {
      machine: (id) => machine.execute({ add: { id, text: textOf(id) } }, PATIENT),
      map: (id) => map.set(String(id), textOf(id), PATIENT),
      database: (id) =>
        database.batch(
          [["INSERT INTO orders VALUES (?, ?)", [id, textOf(id)]], ["UPDATE total SET count = count + 1"]],
          PATIENT,
        ),
    },
    read: {
      machine: async () => idsOf((await machine.query("all", PATIENT)).result),
      async map() {
        // The map is read locally, and has applied everything before this write once that returns.
        await map.delete("absent", PATIENT);
        return idsOf([...map.entries()].map(([key, text]) => ({ id: Number(key), text })));
      },
      async database() {
        const rows = await select<Row>("SELECT id, text FROM orders");
        const [total] = await select<{ count: number }>("SELECT count FROM total");
        if (total?.count !== rows.length) throw new Error(`the total of ${rows.length} rows is ${total?.count}`);
        const [check] = await select<{ integrity_check: string }>("PRAGMA integrity_check");
        if (check?.integrity_check !== "ok") throw new Error(`the file is damaged: ${check?.integrity_check}`);
        return idsOf(rows);
      },
    },
    untilOnline: () => Promise.all([machine, collections, database].map((group) => group.when.online(PATIENT))),
    [Symbol.asyncDispose]: () => network.close(),
  };
}

function idsOf(rows: readonly Row[]): readonly number[] {
  const wrong = rows.find(({ id, text }) => text !== textOf(id));
  if (wrong !== undefined) throw new Error(`write ${wrong.id} has a wrong value`);
  return rows.map(({ id }) => id);
}
