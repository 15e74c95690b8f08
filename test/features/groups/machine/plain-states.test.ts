// States that no snapshot can hold.
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { defineMachine, type Group } from "../../../../src/groups/index.ts";
import { scenario } from "../../../support/groups/nodes.ts";

class Buyer {
  readonly name = "ada";
}

const Shop = defineMachine("shop", {
  state: () => ({ orders: [] as object[] }),
  commands: {
    place: (shop, isNamed: boolean) => shop.orders.push({ buyer: isNamed ? { name: "bob" } : new Buyer() }),
  },
  queries: { count: ({ orders }) => orders.length },
});

scenario("a command that brings an instance of a class into the state fails at once, with its path", async (nodes) => {
  const groups: Group<typeof Shop>[] = [];
  for (const name of ["ada", "bob", "cyd"]) {
    const network = await nodes.start(name);
    groups.push(network.groups.join("shop", { expect: 3, machine: Shop }) as unknown as Group<typeof Shop>);
  }
  await Promise.all(groups.map((group) => group.when.online()));
  for (const group of groups) {
    await rejects(group.execute({ place: false }), (error: { code: string; message: string; cause: Error }) => {
      match(error.message, /had no effect: see this error's `cause`/);
      deepEqual(
        [error.code, error.cause.message],
        ["command-failed", "state.orders[0].buyer is an instance of Buyer: use a plain copy (not-encodable)"],
      );
      return true;
    });
  }
  equal((await (groups[0] as (typeof groups)[0]).execute({ place: true })).result, 1);
  for (const group of groups) deepEqual(await group.query("count"), { position: 4, result: 1 });
});

/** A folder whose children know their parent, as in many programs. */
interface Folder {
  readonly name: string;
  readonly parent?: Folder;
  readonly children: Folder[];
}

const Tree = defineMachine("tree", {
  state: () => ({ root: { name: "/", children: [] } as Folder }),
  commands: {
    add: ({ root }, name: string) => root.children.push({ name, parent: root, children: [] }),
  },
  queries: { count: ({ root }) => root.children.length },
});

scenario("a group keeps serving although its state has a circular reference", async (nodes) => {
  const groups: Group<typeof Tree>[] = [];
  for (const name of ["ada", "bob", "cyd"]) {
    const network = await nodes.start(name);
    const options = { expect: 3, machine: Tree, tuning: { snapshotEveryEntries: 16 } };
    groups.push(network.groups.join("tree", options) as unknown as Group<typeof Tree>);
  }
  await Promise.all(groups.map((group) => group.when.online()));
  const [ada] = groups as [Group<typeof Tree>];
  for (let count = 1; count <= 40; count++) equal((await ada.execute({ add: `${count}` })).result, count);
  for (const group of groups) equal((await group.query("count")).result, 40);
});
