/** Statements that take unusual paths. They end the batch of a transfer, so the ledger checks their outcomes too. */
import type { SeededRandom } from "../../../../src/env/index.ts";
import type { Parameter } from "../../../../src/sqlite/index.ts";

const LARGE_BYTES = 1_100_000;

export interface Extra {
  readonly name: string;
  readonly statement: readonly [sql: string, params?: readonly Parameter[]];
}

/** Fails unless a marked byte is in its place. It stores nothing, so that copies of the file stay cheap. */
export function largeWrite(random: SeededRandom): Extra {
  const bytes = new Uint8Array(LARGE_BYTES);
  const at = random.below(LARGE_BYTES);
  bytes[at] = 1;
  return {
    name: "a large write",
    statement: ["UPDATE accounts SET balance = NULL WHERE id = 0 AND substr(?, ?, 1) != x'01'", [bytes, at + 1]],
  };
}

/** Changes the default and the collation of an indexed column of a parent table. No account may change its branch. */
export function alteredColumn(random: SeededRandom): Extra {
  const definition = `TEXT NOT NULL DEFAULT 'new ${random.below(100)}' COLLATE ${random.pick(["BINARY", "NOCASE"])}`;
  return {
    name: "an altered column",
    statement: [`ALTER TABLE accounts ALTER COLUMN branch TO branch ${definition}`],
  };
}
