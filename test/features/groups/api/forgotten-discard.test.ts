// An operator discards a group on two of three nodes. A recovery would bring back the state that was meant to be replaced.
import { doesNotMatch, equal, match } from "node:assert/strict";
import { hashBytes, Identity, Secret } from "../../../../src/identity/index.ts";
import { clusterStatusOf, InspectionClient, Surveyor } from "../../../../src/inspection/index.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { Folder } from "../../../support/groups/backup-folder.ts";
import { Counter, type Counters, counted, type Nodes, scenario } from "../../../support/groups/nodes.ts";

const NAMES = ["ada", "bob", "cyd"];
const SECRET = "a secret that is long enough";

/** The messages that `mosaik status` prints. */
async function statusText(nodes: Nodes): Promise<string> {
  const env = nodes.world.env("cli");
  const identity = Identity.fromSeed(hashBytes("cli"));
  const transport = nodes.wire.transport({ env, identity, address: "10.9.9.9:1" });
  const network = nodes.network("ada").id;
  const visitor = new InspectionClient({ env, identity, transport, network, secrets: [new Secret(SECRET)] });
  const { addresses } = nodes.network("ada").status();
  const surveyor = new Surveyor({ env, inspector: visitor, addresses, graceMs: 1_500, timeoutMs: 5_000 });
  const { verdict, problems } = clusterStatusOf(await surveyor.poll());
  await visitor.close();
  equal(verdict, "down");
  return problems.map(({ message }) => message).join("\n");
}

for (const hasBackup of [true, false]) {
  scenario(
    `the status advises the forgotten \`discard\` ${hasBackup ? "of a restore" : "of a group that should start empty"}`,
    async (nodes) => {
      const disks = new Map<string, SimDisk>();
      const start = async (discarded: readonly string[], bytes?: Uint8Array): Promise<Counters> => {
        for (const name of discarded)
          disks.set(name, new SimDisk(name, nodes.world.random.fork(`${name}/${nodes.nowMs()}`)));
        const groups: Counters[] = [];
        for (const [name, disk] of disks) {
          const backups = Object.assign(new Folder(), { bytes: name === "ada" ? bytes : undefined });
          const options = { nodeName: name, secret: SECRET, identitySeed: hashBytes(name), disk, backups };
          groups.push((await nodes.start(name, options)).groups.join("counter", { expect: 3, machine: Counter }));
        }
        await nodes.sleep(10_000);
        return groups[0] as Counters;
      };
      const group = await start(NAMES);
      await group.execute({ add: 5 });
      const chunks: Uint8Array[] = [];
      for await (const chunk of group.export()) chunks.push(chunk);
      const backup = hasBackup ? Buffer.concat(chunks) : undefined;
      await group.execute({ add: 100 });
      await nodes.closeAll();

      await start(["ada", "bob"], backup);
      const text = await statusText(nodes);
      match(text, /has no quorum.*stop all nodes, run `mosaik discard` for this group on each/);
      doesNotMatch(text, /start those that are down/);
      if (hasBackup) doesNotMatch(text, /mosaik recover/);
      else match(text, /If it was lost, run `mosaik recover`/, "a discarded store looks like a lost one");

      await nodes.closeAll();
      nodes.invariants.onExtinct();
      equal(await counted(await start(NAMES, backup), "strong"), hasBackup ? 5 : 0);
    },
    [1],
  );
}
