import { MosaikError, type On, type ReplicatedMap, type Written } from "../../../../src/index.ts";
import { defineMap, defineSet } from "../../../compat/builds/builds.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { Client, Home, Usage } from "./client.ts";

const Purses = defineMap<number, number>("purses");
const Vaults = defineMap<number, number>("vaults");
const Notes = defineMap<string, number>("notes");
/** The ids of all transfers that took place. */
export const Transfers = defineSet("transfers");

const ACCOUNTS = 4;
const BALANCE = 100;
const TOTAL = 2 * ACCOUNTS * BALANCE;
const TEXT = "a text";

/** How a transfer ends: as usual, since its function throws, or since the group refuses its last write. */
type Ending = "usual" | "thrown" | "refused";
const ENDINGS: readonly Ending[] = ["usual", "usual", "usual", "usual", "usual", "usual", "thrown", "refused"];

const GIVEN_UP = new Error("given up");

/**
 * Transfers between accounts of two maps, each in one transaction. The sum stays, and no account is ever overdrawn. A transfer that failed left
 * nothing.
 */
export class AccountUsage implements Usage {
  readonly #done = new Set<string>();
  readonly #unknown = new Set<string>();

  /** Opens the accounts. @param group - that of any member */
  static open({ group }: Home): Written<void> {
    const maps = [group.collection(Purses), group.collection(Vaults)];
    const notes = group.collection(Notes) as object as ReplicatedMap<string, string>;
    return group.transaction((on) => {
      for (const map of maps) for (let key = 0; key < ACCOUNTS; key++) on(map).set(key, BALANCE);
      on(notes).set(TEXT, TEXT);
    });
  }

  async operate(client: Client): Promise<void> {
    if (client.random.chance(1, 5)) await this.#audit(client);
    else await this.#transfer(client);
  }

  look({ home }: Client): void {
    checkSum(home, "shows");
  }

  evaluate(home: Home): void {
    checkSum(home, "has at last");
    const transfers = new Set(home.group.collection(Transfers));
    const lost = [...this.#done].filter((id) => !transfers.has(id));
    const invented = [...transfers].filter((id) => !this.#done.has(id) && !this.#unknown.has(id));
    if (lost.length + invented.length > 0)
      throw new RunViolation("transactions", `${home.node.name} lost ${lost}, and has ${invented}, which had failed`);
  }

  /** Reads all accounts in one transaction, so the group confirms that they were so at one moment. */
  async #audit(client: Client): Promise<void> {
    await client.call("transaction", (options) =>
      client.group.transaction(() => checkSum(client.home, "has in a transaction"), options),
    );
  }

  async #transfer(client: Client): Promise<void> {
    const { random, home } = client;
    const { group } = home;
    const accounts = [Purses, Vaults].flatMap((definition) => {
      const map = group.collection(definition);
      return Array.from({ length: ACCOUNTS }, (_, key) => ({ map, key }));
    });
    const from = random.pick(accounts);
    const to = random.pick(accounts.filter((account) => account !== from));
    const amount = random.between(1, BALANCE);
    const ending = random.pick(ENDINGS);
    const id = `${client.unique()}`;
    const run = (on: On): boolean => {
      const [left = 0, right = 0] = [from.map.get(from.key), to.map.get(to.key)];
      if (left < amount) return false;
      on(from.map).set(from.key, left - amount);
      on(to.map).set(to.key, right + amount);
      on(group.collection(Transfers)).add(id);
      if (ending === "thrown") throw GIVEN_UP;
      // Only the group finds out that this is no number.
      if (ending === "refused") on(group.collection(Notes)).increment(TEXT);
      return true;
    };
    const isWanted = (error: unknown): boolean => {
      return ending === "thrown" ? error === GIVEN_UP : ending === "refused" && MosaikError.is(error, "bad-option");
    };
    // The outcome stays unknown if the process dies meanwhile.
    if (ending === "usual") this.#unknown.add(id);
    const done = await client.call("transaction", (options) => group.transaction(run, options), isWanted);
    if (done.type !== "unknown") this.#unknown.delete(id);
    if (done.type === "ok" && done.value.result) this.#done.add(id);
  }
}

/** One turn shows one state of all collections. */
function checkSum({ group, node }: Home, what: string): void {
  const balances = [...group.collection(Purses).values(), ...group.collection(Vaults).values()];
  const sum = balances.reduce((all, one) => all + one, 0);
  if (sum === TOTAL && balances.every((one) => one >= 0)) return;
  throw new RunViolation("transactions", `${node.name} ${what} ${balances}, which are ${sum} and not ${TOTAL}`);
}
