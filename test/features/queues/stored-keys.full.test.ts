// A job keeps its idempotency key when its stored group moves to the current version. It needs the git history.
import { deepEqual, equal } from "node:assert/strict";
import { type Build, CURRENT, defineQueue, releaseOf } from "../../compat/builds/builds.ts";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { soon } from "./setup.ts";

const Charges = defineQueue<string>("charges");
/** The release that forms the group and so sets its version, and the one that runs the first attempt. 0.3.0 has no keys. */
const HISTORIES: Readonly<Record<number, readonly [Build, Build]>> = {
  2: [await releaseOf("0.3.0"), await releaseOf("0.4.0")],
  4: [await releaseOf("0.7.0"), await releaseOf("0.7.0")],
};

for (const [version, [first, second]] of Object.entries(HISTORIES)) {
  scenario(`a job that failed at version ${version} is retried with the same key`, async (nodes) => {
    const disks = new Map(["ada", "bob"].map((name) => [name, new FileDisk(nodes.world.random.fork(name))]));
    const deploy = async ({ createNode: create }: Build) => {
      await Promise.all([...disks.keys()].map((name) => nodes.has(name) && nodes.network(name).close()));
      const join = async (name: string) =>
        (await nodes.start(name, { disk: disks.get(name), create })).collections.join("shop", { expect: 2 });
      const [group] = [await join("ada"), await join("bob")];
      await group.sync();
      return group.collection(Charges);
    };
    const keys: (string | undefined)[] = [];
    await (await deploy(first)).add("tea", { id: "tea" });
    const old = await deploy(second);
    old.work(({ idempotencyKey }) => Promise.reject(new Error(`attempt ${keys.push(idempotencyKey)}`)), {
      attempts: 1,
    });
    await soon(nodes, () => old.counts.failed === 1);

    const charges = await deploy(CURRENT);
    charges.work(({ idempotencyKey }) => void keys.push(idempotencyKey));
    await charges.retry("tea");
    await soon(nodes, () => charges.counts.done === 1);
    equal(keys[0]?.length, 32);
    deepEqual(keys, [keys[0], keys[0]]);
  });
}
