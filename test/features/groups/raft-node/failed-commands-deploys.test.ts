import { deepEqual, doesNotMatch, match } from "node:assert/strict";
import { defineMachine, type Group } from "../../../../src/groups/index.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { expectErrors, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";

const NAMES = ["ada", "bob", "cyd"];

/** @param isWorse - this build throws for all commands that the former build applied */
const list = (isWorse: boolean) =>
  defineMachine("list", {
    state: () => ({ ids: [] as string[] }),
    commands: {
      add: (state, id: string) => {
        if (isWorse) throw new TypeError("Cannot read properties of undefined (reading 'count')");
        state.ids.push(id);
      },
    },
    queries: { all: ({ ids }) => ids },
  });
type List = Group<ReturnType<typeof list>>;

/** Starts one build on all nodes at once, on their existing disks. */
async function deploy(nodes: Nodes, disks: readonly SimDisk[], isWorse: boolean): Promise<List[]> {
  const groups: List[] = [];
  for (const [i, disk] of disks.entries()) {
    const network = await nodes.start(NAMES[i] as string, { disk });
    groups.push(network.groups.join("list", { expect: disks.length, machine: list(isWorse) }));
  }
  return groups;
}

for (const size of [1, 3]) {
  for (const how of ["kill -9", "close"]) {
    scenario(
      `a build that throws for old commands takes none of them away: ${size} restarted by ${how}`,
      async (nodes) => {
        const names = NAMES.slice(0, size);
        const disks = names.map((name) => new SimDisk(name, nodes.world.random.fork(name)));
        const stop = async (): Promise<void> => {
          if (how === "close") await Promise.all(names.map((name) => nodes.network(name).close()));
          for (const name of names) if (how !== "close") nodes.kill(name);
        };
        const [first] = (await deploy(nodes, disks, false)) as [List];
        for (const id of ["a", "b", "c"]) await first.execute({ add: id });
        if (how !== "close") await nodes.sleep(100);
        await stop();

        const worse = await deploy(nodes, disks, true);
        if (how === "close") {
          // The members continue from the state that they saved, so the old commands do not run again.
          for (const group of worse) deepEqual((await group.query("all")).result, ["a", "b", "c"]);
          return;
        }
        const needed = /command `add` at position \d succeeded in an earlier build, but throws in this build/;
        await nodes.within(
          60_000,
          nodes.until(() => nodes.log.filter(({ message }) => needed.test(message)).length === size),
          "each says which build is needed",
        );
        for (const group of worse) {
          const error = await group.query("all", { consistency: "weak" }).catch((cause: unknown) => cause);
          match(String(error), needed);
        }
        const errors = nodes.log.filter(({ level }) => level === "error").map(({ message }) => message);
        expectErrors(nodes, ...errors);
        await stop();

        const groups = await deploy(nodes, disks, false);
        await Promise.all(groups.map((group) => group.when.online()));
        deepEqual((await (groups[0] as List).query("all")).result, ["a", "b", "c"]);
      },
    );
  }
}

for (const size of [1, 3]) {
  scenario(
    `a command acknowledged just before all ${size} crash is kept and reported if the next build throws`,
    async (nodes) => {
      const names = NAMES.slice(0, size);
      const disks = names.map((name) => new SimDisk(name, nodes.world.random.fork(name)));
      const [first] = (await deploy(nodes, disks, false)) as [List];
      await first.when.online();
      await first.execute({ add: "last" });
      for (const name of names) nodes.kill(name);

      for (const isWorse of [true, false]) {
        const groups = await deploy(nodes, disks, isWorse);
        await Promise.all(groups.map((group) => group.query("all")));
        for (const name of names) {
          const network = nodes.network(name);
          await expectProblem(nodes, name, "command-in-doubt", /command `add` threw after a crash/);
          const [group] = network.inspect().groups as { commandsInDoubt: { name: string; input: unknown }[] }[];
          deepEqual(
            group?.commandsInDoubt.map(({ name, input }) => [name, input]),
            [["add", "last"]],
          );
          doesNotMatch(JSON.stringify(group?.commandsInDoubt), /last/);
        }
        if (size === 1 && !isWorse) await expectResolved(nodes, "ada", "command-in-doubt", 310_000);
        await Promise.all(names.map((name) => nodes.network(name).close()));
      }
    },
  );
}

scenario("a command in doubt is reported if its input is a Buffer", async (nodes) => {
  const disks = [new SimDisk("ada", nodes.world.random.fork("ada"))];
  const [group] = (await deploy(nodes, disks, false)) as [List];
  await group.execute({ add: Buffer.from("last") as never });
  nodes.kill("ada");

  await deploy(nodes, disks, true);
  await expectProblem(nodes, "ada", "command-in-doubt", /command `add` threw after a crash/);
  const [report] = nodes.network("ada").inspect().groups as { commandsInDoubt: { input: unknown }[] }[];
  deepEqual(report?.commandsInDoubt[0]?.input, Buffer.from("last"));
});
