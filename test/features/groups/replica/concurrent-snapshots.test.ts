// The option `concurrentSnapshots`, in the test tools and in a running group.
import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { it } from "node:test";
import { THIS_CODE } from "../../../../src/groups/index.ts";
import { type AnyMachine, defineClassMachine, defineMachine, type Group } from "../../../../src/index.ts";
import { checkMachine } from "../../../../src/testing/index.ts";
import { expectErrors, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem } from "../../../support/groups/problem-kit.ts";
import { loggersOf, NAMES, serviceOf } from "../outbox-kit.ts";

type Account = { cents: number };
type Accounts = Map<number, Account>;
type Command = { open: number } | { pay: number } | "payAll";
type Bank = Group<ReturnType<typeof functions>>;

const concurrentSnapshots = true;
const sumOf = (accounts: Accounts): number => [...accounts.values()].reduce((sum, { cents }) => sum + cents, 0);

function functions(cents = 1, get = (accounts: Accounts, id: number) => accounts.get(id), options: object = {}) {
  return defineMachine("bank", {
    concurrentSnapshots,
    state: () => ({ accounts: new Map([[0, { cents: 0 }]]) }),
    commands: {
      open({ accounts }, count: number) {
        for (let id = 0; id < count; id++) accounts.set(id, { cents: 0 });
      },
      pay: ({ accounts }, id: number) => void ((get(accounts, id) as Account).cents += cents),
      payAll({ accounts }) {
        for (const account of accounts.values()) account.cents += cents;
      },
    },
    queries: { sum: ({ accounts }) => sumOf(accounts) },
    ...options,
  });
}

class Ledger {
  accounts: Accounts = new Map([[0, { cents: 0 }]]);
  readonly cents: number;

  constructor(cents = 1) {
    this.cents = cents;
  }
  apply(command: Command): void {
    if (command === "payAll") for (const id of this.accounts.keys()) this.pay(id);
    else if ("pay" in command) this.pay(command.pay);
    else for (let id = 0; id < command.open; id++) this.accounts.set(id, { cents: 0 });
  }
  pay(id: number): void {
    this.accounts.set(id, { cents: (this.accounts.get(id) as Account).cents + this.cents });
  }
  query(): number {
    return sumOf(this.accounts);
  }
  /** The result can be read only once. */
  snapshot(): Iterable<unknown> {
    return [...this.accounts].values();
  }
  restore(entries: Iterable<unknown>): void {
    this.accounts = new Map(entries as Iterable<[number, Account]>);
  }
}

const asClass = (create: () => Ledger) =>
  defineClassMachine("bank", create, { commands: "unnamed", concurrentSnapshots });
const KINDS = { functions, "a class": (cents?: number) => asClass(() => new Ledger(cents)) };

it("the option is rejected with a generator, or without snapshots", () => {
  function* snapshot() {}
  const generator = { code: "bad-option", message: /`snapshot`.*cannot be a generator/ };
  throws(() => asClass(() => Object.assign(new Ledger(), { snapshot })), generator);
  throws(() => functions(1, undefined, { snapshot, restore: () => ({}) }), generator);
  throws(() => asClass(() => Object.assign(new Ledger(), { snapshot: undefined })), /requires .* snapshots/);
  throws(() => functions(1, undefined, { snapshot: false }), /requires .* snapshots/);
  throws(() => functions(1, undefined, { concurrentSnapshots: "yes" }), /`concurrentSnapshots`/);
});

it("`checkMachine` finds a command that changes an earlier snapshot", () => {
  const check = (machine: AnyMachine) => checkMachine(machine, { commands: () => ({ pay: 0 }) as never, runs: 60 });
  for (const kind of Object.values(KINDS)) check(kind());
  const bypassing = (accounts: Accounts, id: number) => Map.prototype.get.call(accounts, id);
  throws(() => check(functions(1, bypassing)), /state's own methods, but commands 1 to 25 changed .*cents/);
  check(functions(1, bypassing, { concurrentSnapshots: false }));
  class Changing extends Ledger {
    override pay(id: number): void {
      (this.accounts.get(id) as Account).cents++;
    }
  }
  class Lazy extends Ledger {
    override snapshot(): Iterable<unknown> {
      return this.accounts.entries();
    }
  }
  const custom = {
    snapshot: ({ accounts }: { accounts: Accounts }) => [accounts],
    restore: ([accounts]: Accounts[]) => ({ accounts }),
  };
  for (const machine of [asClass(() => new Changing()), asClass(() => new Lazy()), functions(1, undefined, custom)])
    throws(() => check(machine), /`snapshot` must capture the whole state before it returns/);
});

it("`checkMachine` runs `applyBatch` during a snapshot too, and says why the option has no effect", () => {
  class Batching extends Ledger {
    applyBatch(commands: readonly Command[]): void {
      (this.accounts.get(0) as Account).cents += commands.length;
    }
  }
  const options = { commands: () => ({ pay: 0 }), runs: 30 };
  throws(
    () =>
      checkMachine(
        asClass(() => new Batching()),
        options,
      ),
    /but `applyBatch` for commands 1 to 10 changed/,
  );
  const frozen = (size: number) => {
    const accounts = () => new Map(Array.from({ length: size }, (_, id) => [id, { cents: 0 }]));
    // A replica copies the initial state, so only a command can leave a frozen Map in it.
    const pay = (state: { accounts: Accounts }) => void (state.accounts = Object.freeze(accounts()));
    return functions(1, undefined, { commands: { pay } });
  };
  checkMachine(frozen(128), options);
  throws(() => checkMachine(frozen(129), options), /has no effect .* because a large Map is frozen/);
});

async function bankOf(nodes: Nodes, machine: AnyMachine, count: number) {
  const service = serviceOf(nodes, 3);
  const deploy = async (name: string, build = machine) => (await service.deploy(name, build)) as unknown as Bank;
  const groups = await Promise.all(NAMES.map((name) => deploy(name)));
  const group = groups.find(({ isLeader }) => isLeader) as Bank;
  await group.execute({ open: count });
  return { group, name: NAMES[groups.indexOf(group)] as string, deploy, start: service.start };
}

for (const [kind, define] of Object.entries(KINDS)) {
  scenario(`with ${kind}, digests and snapshots hold the state of their position`, async (nodes) => {
    const { group, name, deploy } = await bankOf(nodes, define(), 3_000);
    let [paid, isDone] = [0, false];
    const paying = (async () => {
      for (; !isDone; await nodes.sleep(paid < 200 ? 0 : 100)) await group.execute({ pay: 2_999 - (paid++ % 50) });
    })();
    await nodes.sleep(5);
    await group.compact();
    await nodes.sleep(7_000);
    isDone = true;
    await paying;
    equal((await (await deploy(name)).query("sum", { consistency: "weak" })).result, paid);
    deepEqual([loggersOf(nodes, /snapshot|compared/), nodes.network(name).status().problems], [[], []]);
  });

  scenario(`with ${kind}, the replay check and the comparison of replicas still find a difference`, async (nodes) => {
    const { group, name, deploy, start } = await bankOf(nodes, define(), 3_000);
    await group.execute({ pay: 2_999 });
    await nodes.sleep(5_000);
    await start(name, define(2));
    await expectProblem(nodes, name, "history-changed", /replaying the log gave a different/);
    await (await deploy(name)).compact();
    const odd = await deploy(name, define(2));
    await odd.execute({ pay: 1 });
    await nodes.sleep(30_000);
    equal((await odd.query("sum")).result, 2);
    const errors = nodes.log.filter(({ level, message }) => level === "error" && /differ|diverge/.test(message));
    expectErrors(nodes, ...errors.map(({ message }) => message));
  });

  scenario(`with ${kind}, several members fetch one snapshot from memory`, async (nodes) => {
    const join = async (name: string, options: object) => {
      const network = await nodes.start(name, { code: THIS_CODE });
      return network.groups.join("bank", { machine: define(), ...options }) as unknown as Bank;
    };
    const group = await join("ada", { expect: 1 });
    await group.executeMany([{ open: 500 }, "payAll"]);
    await group.compact();
    for (const name of ["bob", "cyd"])
      equal((await (await join(name, { leadership: "observer" })).query("sum")).result, 500);
  });
}

scenario("`compact` succeeds although commands keep aborting the freeze", async (nodes) => {
  const { deploy } = serviceOf(nodes, 1);
  const group = (await deploy("ada", functions())) as unknown as Bank;
  await group.execute({ open: 40_000 });
  let isDone = false;
  const compacting = group.compact().finally(() => (isDone = true));
  let count = 0;
  for (; !isDone; await nodes.sleep(count < 10 ? 0 : 500))
    count += (await group.execute("payAll")).position > 0 ? 1 : 0;
  await compacting;
  ok(count > 1);
  const restarted = (await deploy("ada", functions())) as unknown as Bank;
  deepEqual([(await restarted.query("sum")).result, loggersOf(nodes, /cannot be encoded/)], [count * 40_000, []]);
});
