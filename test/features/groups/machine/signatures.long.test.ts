import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { THIS_CODE } from "../../../../src/groups/api/group-registry.ts";
import { defineMachine, type Group } from "../../../../src/groups/index.ts";
import { SimDisk } from "../../../../src/storage/sim/sim-disk.ts";
import { expectErrors, type Nodes, scenario } from "../../../support/groups/nodes.ts";

/** `add` returns the version that it ran under. */
const queue = (capacity: number | undefined, version = 1) =>
  defineMachine("queue", {
    version,
    signature: capacity && { capacity },
    state: () => ({ size: 0 }),
    commands: {
      add: (state, _input: undefined, context) => {
        state.size++;
        return context.version;
      },
    },
    queries: { size: (state) => state.size },
  });
type Queue = Group<ReturnType<typeof queue>>;

const SETTLE_MS = 2_000;
const BOTH = /signatures differ at version \d: \{"capacity":10\} on one node, \{"capacity":20\} on the other/;

/** Returns a function that starts a node, or restarts it with the same disk. */
function deployer(nodes: Nodes, options: object) {
  const disks = new Map<string, SimDisk>();
  return async (name: string, machine: ReturnType<typeof queue>, more: object = {}): Promise<Queue> => {
    if (nodes.has(name)) await nodes.network(name).close();
    const disk = disks.get(name) ?? new SimDisk(name, nodes.world.random.fork(name));
    disks.set(name, disk);
    const storage = disk.storage(nodes.world.env(name));
    const code = { ...THIS_CODE, settleMs: SETTLE_MS };
    const network = await nodes.start(name, { storage, identitySeed: disk.identitySeed, code });
    return network.groups.join("queue", { expect: 1, ...options, ...more, machine });
  };
}

const problemsOf = (nodes: Nodes, name: string): string =>
  nodes
    .network(name)
    .status()
    .problems.map(({ message }) => message)
    .join("\n");
const errorsOf = (nodes: Nodes): string[] =>
  nodes.log.filter(({ level }) => level === "error").map(({ message }) => message);

scenario("a member with a different signature is rejected, and forms no group even after a restart", async (nodes) => {
  const deploy = deployer(nodes, {});
  const ada = await deploy("ada", queue(10));
  await ada.execute("add");
  for (const [capacity, text] of [
    [20, BOTH],
    [undefined, /none on one node, \{"capacity":10\} on the other/],
  ] as const) {
    const bob = await deploy("bob", queue(capacity));
    equal(bob.id, ada.id);
    await rejects(bob.execute("add", { timeoutMs: capacity ? 70_000 : 8_000 }), {
      code: "group-offline",
      message: text,
    });
    equal(bob.leader, undefined);
    for (const name of ["ada", "bob"]) match(problemsOf(nodes, name), text);
  }
  for (const name of ["ada", "bob"])
    ok(nodes.log.some(({ node, fields }) => node === name && BOTH.test(String(fields.reason))));
  const bob = await deploy("bob", queue(10));
  equal((await bob.query("size")).result, 1);
  throws(() => nodes.network("bob").groups.join("queue", { expect: 1, machine: queue(20) }), {
    code: "definition-conflict",
  });
});

scenario("new members with different signatures form no group until one of them is gone", async (nodes) => {
  const deploy = deployer(nodes, {});
  const groups = [await deploy("ada", queue(10)), await deploy("bob", queue(20))];
  await nodes.sleep(10_000);
  deepEqual(
    groups.map(({ leader }) => leader),
    [undefined, undefined],
  );
  await nodes.network("bob").close();
  await groups[0]?.execute("add", { timeoutMs: 5_000 });
});

scenario("a member that waits for a stopped node with another signature says for how long", async (nodes) => {
  const deploy = deployer(nodes, {});
  await (await deploy("ada", queue(10))).execute("add");
  const bob = await deploy("bob", queue(20));
  await nodes.sleep(2_000);
  await nodes.network("ada").close();
  await rejects(bob.execute("add", { timeoutMs: 15_000 }), { message: /has stopped, this node waits for up to 60 s/ });
  await nodes.within(50_000, bob.when.online());
});

scenario("a signature is added with a new version, which can be rolled back until it takes effect", async (nodes) => {
  const deploy = deployer(nodes, { expect: 3 });
  const ada = await deploy("ada", queue(undefined), { leadership: "normal" });
  for (const name of ["bob", "cyd"]) await deploy(name, queue(undefined), { leadership: "never" });
  equal((await ada.execute("add")).result, 1);
  for (const machine of [queue(10, 2), queue(undefined), queue(10, 2)])
    equal((await (await deploy("bob", machine, { leadership: "never" })).execute("add")).result, 1);
  // Both are connected to the older leader, and later to a newer one, but never to each other.
  const cyd = await deploy("cyd", queue(20, 2), { leadership: "never" });
  equal((await cyd.execute("add")).result, 1);
  await deploy("ada", queue(30, 3));
  await nodes.sleep(3 * SETTLE_MS);
  equal((await cyd.execute("add")).result, 1);
  match(problemsOf(nodes, "cyd"), BOTH);
  const fixed = await deploy("cyd", queue(10, 2), { leadership: "never" });
  await nodes.sleep(2 * SETTLE_MS);
  equal((await fixed.execute("add")).result, 2);

  // The newer leader accepts this member, so the log has to stop it.
  const changed = await deploy("cyd", queue(20, 2), { leadership: "never" });
  await rejects(changed.query("size"), {
    code: "machine-failed",
    message: /signature \{"capacity":10\} for version 2/,
  });
  expectErrors(nodes, ...errorsOf(nodes).slice(0, 1));
});

for (const [where, snapshotEveryEntries] of [
  ["log", 1_000],
  ["snapshot", 8],
] as const) {
  scenario(`a group does not restart from its ${where} with a changed signature, and loses nothing`, async (nodes) => {
    const deploy = deployer(nodes, { tuning: { snapshotEveryEntries } });
    const first = await deploy("ada", queue(10));
    for (let i = 0; i < 8; i++) await first.execute("add");
    for (const [capacity, has] of [
      [20, 'signature {"capacity":20}'],
      [undefined, "no signature"],
    ] as const) {
      const changed = await deploy("ada", queue(capacity));
      const error = await changed.execute("add").catch((failure) => failure);
      equal(error.code, "machine-failed");
      ok(
        error.message.includes(
          `{"capacity":10} for version 1 of state machine \`queue\`, but this build has ${has}: restore`,
        ),
        error.message,
      );
      match(error.message, /increase `version` and keep using them while `context.version` is lower/);
      match(problemsOf(nodes, "ada"), /\{"capacity":10\}/);
    }
    equal((await (await deploy("ada", queue(10))).query("size")).result, 8);
    equal((await (await deploy("ada", queue(20, 2))).query("size")).result, 8);
    expectErrors(nodes, ...errorsOf(nodes).slice(0, 2));
  });
}

scenario("a group with a signature can be imported, and gets more voters", async (nodes) => {
  const old = await deployer(nodes, {})("ada", queue(10));
  await old.execute("add");
  const from: Uint8Array[] = [];
  for await (const chunk of old.export()) from.push(chunk);
  const deploy = deployer(nodes, {});
  const ada = await deploy("ada", queue(10), { from });
  await ada.when.online();
  for (const name of ["bob", "cyd"]) await deploy(name, queue(10));
  await nodes.within(
    20_000,
    nodes.until(() => ada.voters === 3),
  );
  equal((await ada.query("size")).result, 1);
});

scenario(
  "three members that all restart with a changed signature halt, and work again with the old one",
  async (nodes) => {
    const deploy = deployer(nodes, { expect: 3 });
    const restartAll = async (capacity: number): Promise<Queue[]> => {
      const names = ["ada", "bob", "cyd"];
      await Promise.all(names.filter((name) => nodes.has(name)).map((name) => nodes.network(name).close()));
      const groups: Queue[] = [];
      for (const name of names) groups.push(await deploy(name, queue(capacity)));
      return groups;
    };
    await (await restartAll(10))[0]?.execute("add");
    for (const group of await restartAll(20)) await rejects(group.execute("add"), { code: "machine-failed" });
    for (const group of await restartAll(10)) equal((await group.query("size")).result, 1);
    expectErrors(nodes, ...errorsOf(nodes).slice(0, 3));
  },
);
