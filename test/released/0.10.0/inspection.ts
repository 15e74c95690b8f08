import { silentLogger } from "../../../src/env/index.ts";
import { hashBytes, Identity, secretsOf, UniqueId } from "../../../src/identity/index.ts";
import { InspectionClient, TOPIC } from "../../../src/inspection/index.ts";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { secret } from "../0.5.0/shop.ts";
import { ordersMachine } from "./diner.ts";

const GROUP_SECRET = "the secret of the group orders";

/** Returns the JSON documents that `mosaik status` and `mosaik backup` receive from a node with a zone, an unjoined store, and a hidden group with a timer. */
export async function inspect(nodes: Nodes) {
  const disk = new FileDisk(nodes.world.random.fork("disk"));
  const { groups } = await nodes.start("ada", { nodeName: "ada", zone: "eu-1a", secret, disk });
  const options = { expect: 1, machine: ordersMachine() };
  const [open, closed] = [groups.join("open", options), groups.join("closed", options)];
  const hidden = groups.join("hidden", { ...options, secret: GROUP_SECRET });
  for (const group of [closed, hidden]) await group.execute({ remind: { id: "pizza", afterMs: 400_000 } });
  await closed.close();
  await nodes.sleep(90_000);

  const env = nodes.world.env("client");
  const identity = Identity.fromSeed(hashBytes("client"));
  const transport = nodes.wire.transport({ env, identity, address: "10.9.9.9:1" });
  const network = UniqueId.from("test");
  const secrets = secretsOf(secret);
  const client = new InspectionClient({ env, identity, transport, network, secrets, logger: silentLogger });
  const visit = await client.visit(undefined, ["10.0.0.1:7000"], new AbortController().signal);
  const documents = {
    report: await visit.askAboutGroups(TOPIC.report, 0, secretsOf(GROUP_SECRET)),
    listing: (await visit.backUp({ group: open.id, step: "describe" }, undefined)).document,
  };
  await client.close();
  return documents;
}
