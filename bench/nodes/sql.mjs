// The workloads of both SQL databases. `$1` is a parameter in both dialects, so they run the same text.
import { rateOf } from "./measure.mjs";

const ACCOUNTS = 100_000;
const BALANCE = 1_000;
const IMPORTED_ROWS = 1_000;
const TEXT = "x".repeat(100);

export const SCHEMA = `
  CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance INTEGER NOT NULL, name TEXT);
  CREATE TABLE events (id INTEGER PRIMARY KEY, body TEXT)`;

const FILL = `WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i + 1 < ${ACCOUNTS})
  INSERT INTO accounts SELECT i, ${BALANCE}, '${TEXT}' FROM n`;
const INSERT = "INSERT INTO events VALUES ($1, $2)";
const READ = "SELECT balance, name FROM accounts WHERE id = $1";
const UPDATE = "UPDATE accounts SET balance = $1 WHERE id = $2";
const TOTALS = "SELECT (SELECT count(*) FROM events) AS events, (SELECT sum(balance) FROM accounts) AS money";

const anyAccount = () => Math.floor(Math.random() * ACCOUNTS);

/** A subclass has `query(sql, params, isWeak)`, which returns the rows, and a serializable `transaction(work, mayRepeat)`, which passes `work` a `query`. */
export class SqlWorkloads {
  #events = 0;
  #wrongReads = 0;

  async fill() {
    await this.query(FILL, []);
  }

  /** Operations per second. */
  async rate(operation, shape) {
    return (await rateOf(() => this[operation](), shape)).perSecond;
  }

  insert() {
    return this.query(INSERT, [this.#events++, TEXT]);
  }

  async read(isWeak = false) {
    const [row] = await this.query(READ, [anyAccount()], isWeak);
    if (row?.name !== TEXT) this.#wrongReads++;
  }

  weakRead() {
    return this.read(true);
  }

  /** Nine strong reads for each insert. */
  mixed() {
    return Math.random() < 0.1 ? this.insert() : this.read();
  }

  importRows() {
    const first = this.#events;
    this.#events += IMPORTED_ROWS;
    return this.transaction(async (query) => {
      for (let row = 0; row < IMPORTED_ROWS; row++) await query(INSERT, [first + row, TEXT]);
    });
  }

  repeatableTransfer() {
    return this.transfer(true);
  }

  transfer(mayRepeat) {
    const from = anyAccount();
    const to = (from + 1 + (anyAccount() % (ACCOUNTS - 1))) % ACCOUNTS;
    return this.transaction(async (query) => {
      const [source] = await query(READ, [from]);
      const [target] = await query(READ, [to]);
      await query(UPDATE, [source.balance - 1, from]);
      await query(UPDATE, [target.balance + 1, to]);
    }, mayRepeat === true);
  }

  async isCorrect() {
    const [{ events, money }] = await this.query(TOTALS, []);
    return Number(events) === this.#events && Number(money) === ACCOUNTS * BALANCE && this.#wrongReads === 0;
  }
}
