import { deepEqual, doesNotMatch, equal, match, rejects } from "node:assert/strict";
import { MosaikError } from "../../../../src/env/index.ts";
import { defineMachine } from "../../../../src/groups/index.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { Counter, type Nodes, scenario } from "../../../support/groups/nodes.ts";

const told = (nodes: Nodes, node: string): string[] =>
  nodes.log
    .filter(({ fields }) => ["waiting", "no-quorum"].includes(String(fields.problem)))
    .filter((line) => line.node === node && line.level === "warn")
    .map(({ message }) => `: ${message}`);

scenario(
  "the error and the log explain why a group is offline",
  async (nodes) => {
    const [ada] = await nodes.join(["ada"], { expect: 3 });
    const reason =
      /: no other node is reachable: check `bootstrap`, or start the others .*; group `counter` is waiting for its initial members: 1 of 3 connected \(`expect`\)/;
    const offline = { code: "group-offline", outcome: "not-applied", details: { state: "joining" }, message: reason };
    await rejects(async () => ada?.execute({ add: 1 }, { timeoutMs: 5_000 }), offline);
    await rejects(async () => ada?.query("value", { consistency: "weak" }), { message: reason });
    deepEqual(told(nodes, "ada"), []);
    await nodes.sleep(7_000);
    match(told(nodes, "ada").join(), reason);
    await nodes.sleep(300_000);
    equal(told(nodes, "ada").length, 1, "and not again, as long as nothing changes");

    // A node whose machine has another name is no member.
    const Other = defineMachine("other", { state: () => ({}), commands: {} });
    const bob = (await nodes.start("bob")).groups.join("counter", { expect: 3, machine: Other });
    await nodes.sleep(20_000);
    match(
      told(nodes, "ada")[1] ?? "",
      /^: group .* 1 of 3 connected .*; 1 more discovered but not connected.*; start the others/,
    );
    await bob.close();

    const [cyd, dan] = await nodes.join(["cyd", "dan"], { expect: 3 });
    await Promise.all([ada, cyd, dan].map((group) => group?.when.online()));
    nodes.kill("cyd");
    nodes.kill("dan");
    const error = await ada?.execute({ add: 1 }, { timeoutMs: 3_000 }).catch((cause: unknown) => cause);
    equal(MosaikError.is(error), true);
    await rejects(
      async () => ada?.query("value", { timeoutMs: 3_000 }),
      /group `counter` has no quorum: 1 of 3 voters reachable, 2 needed/,
    );
    await nodes.sleep(10_000);
    match(told(nodes, "ada").at(-1) ?? "", /group `counter` has no quorum: 1 of 3 voters reachable, 2 needed/);

    const observer = (await nodes.start("eve")).groups.join("far", { leadership: "observer", machine: Counter });
    await rejects(observer.query("value", { timeoutMs: 1_000 }), /: no voter of group `far` is connected/);
  },
  [1],
);

scenario(
  "if a data directory is cloned, the member without a quorum advises stopping the copy, and not a recovery",
  async (nodes) => {
    const diskOf = (name: string) => new SimDisk(name, nodes.world.random.fork(name));
    const [disk, clone] = [diskOf("cyd"), diskOf("clone")];
    const options = { expect: 3, machine: Counter };
    const others = await nodes.join(["ada", "bob"], { expect: 3 });
    const original = (await nodes.start("cyd", { disk })).groups.join("counter", options);
    await Promise.all([original, ...others].map((group) => group.when.online()));
    await nodes.sleep(5_000);

    clone.putBack(disk.copy());
    const copy = await nodes.start("dan", { disk: clone, identitySeed: disk.identitySeed });
    copy.groups.join("counter", options);
    await nodes.sleep(15_000);
    // The other members keep their connections to only one of the two.
    const problems = ["cyd", "dan"].flatMap((name) => nodes.network(name).status().problems);
    const messages = problems.map(({ code, message }) => `${code}: ${message}`).join("\n");
    match(messages, /^no-quorum: .* another node uses this identity: stop the copy$/m);
    doesNotMatch(messages, /recover|unreachable/);

    await copy.close();
    await nodes.within(400_000, original.when.online());
  },
  [1],
);
