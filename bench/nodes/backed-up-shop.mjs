// One process with a database of orders, and an outbox with a job for each order.
import { randomBytes, randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { built } from "./measure.mjs";

const { defineQueue, Network } = await built("index.js");
const { defineDatabase, openDatabase, openOutbox } = await built("sqlite.js");

const CUSTOMERS = 100_000;
/** With the filler, a row or a job takes about 1 KB, and compresses to about a quarter. */
const RANDOM_BYTES = 200;
const FILLER = "one item, ".repeat(59);
const Charges = defineQueue("charges");
const Backlog = defineQueue("backlog");
const Orders = defineDatabase("orders", {
  migrations: [
    `CREATE TABLE orders (id INTEGER PRIMARY KEY, customer INT, details TEXT);
     CREATE INDEX orders_by_customer ON orders (customer)`,
  ],
});

const newDetails = () => randomBytes(RANDOM_BYTES).toString("hex") + FILLER;

export class BackedUpShop {
  #dataDir;
  #db;
  #group;
  #outbox;
  #unpaid = 0;

  constructor({ dataDir }) {
    this.#dataDir = dataDir;
  }

  async start() {
    const network = await Network.create("shop", { dataDir: this.#dataDir, expect: 1, logger: false });
    this.#db = openDatabase(network, Orders);
    this.#group = network.collections.join("jobs", { maxBytes: 256 * 2 ** 20 });
    this.#outbox = openOutbox(this.#db, this.#group, Charges);
    await network.when.ready();
    this.#group.collection(Charges).work(() => void this.#unpaid--, { concurrency: 50 });
  }

  async addRows(count) {
    await this.#db.query(
      `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?)
       INSERT INTO orders (customer, details) SELECT abs(random() % ${CUSTOMERS}), hex(randomblob(${RANDOM_BYTES})) || ? FROM n`,
      [count, FILLER],
    );
  }

  async addWaitingJobs(count) {
    await this.#group.collection(Backlog).addMany(Array.from({ length: count }, () => ({ value: newDetails() })));
  }

  /** Places orders in one transaction. */
  async order(count) {
    this.#unpaid += count;
    await this.#db.transaction(async (tx) => {
      for (let placed = 0; placed < count; placed++) {
        const customer = randomInt(CUSTOMERS);
        await tx.query("INSERT INTO orders (customer, details) VALUES (?, ?)", [customer, newDetails()]);
        await this.#outbox.add(tx, { customer });
      }
    });
  }

  async untilPaid() {
    while (this.#unpaid > 0) await sleep(20);
  }
}
