import { deepEqual, doesNotMatch, match } from "node:assert/strict";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { NETWORK_SECRET, startShop, statusCommand } from "./status-kit.ts";

const onDisk = (nodes: Nodes, name: string) => ({ disk: new FileDisk(nodes.world.random.fork(name)) });

scenario("the status names the members that keep a group in memory", async (nodes) => {
  await startShop(nodes, (name) => (name === "ada" ? onDisk(nodes, name) : {}));
  const { json, text } = await statusCommand(nodes)();
  deepEqual(
    json.groups.map(({ inMemoryOn }) => inMemoryOn?.join()),
    ["bob,cyd", "bob,cyd"],
  );
  match(text, /IN MEMORY ON +VERSION.*\norders .* bob, cyd +1 /);
});

scenario("a group on disk is not in memory because of an observer", async (nodes) => {
  await startShop(nodes, (name) => onDisk(nodes, name));
  const dan = await nodes.start("dan", { secret: NETWORK_SECRET });
  await dan.collections.join("shop", { leadership: "observer" }).when.online();
  doesNotMatch((await statusCommand(nodes)()).text, /IN MEMORY/);
});
