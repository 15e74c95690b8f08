import { hashBytes, Identity, Secret, UniqueId } from "../../../src/identity/index.ts";
import { type ClusterStatus, clusterStatusOf, InspectionClient, Surveyor } from "../../../src/inspection/index.ts";
import type { Nodes } from "../../support/groups/nodes.ts";

/** A node without a secret answers only local clients. */
export const SECRET = "a secret that is long enough";

/** What `mosaik status` shows if it starts at the first node. */
export async function statusOf(nodes: Nodes): Promise<ClusterStatus> {
  const env = nodes.world.env("client");
  const identity = Identity.fromSeed(hashBytes("client"));
  const transport = nodes.wire.transport({ env, identity, address: "10.9.9.9:1" });
  const inspector = new InspectionClient({
    env,
    identity,
    transport,
    network: UniqueId.from("test"),
    secrets: [new Secret(SECRET)],
  });
  const surveyor = new Surveyor({ env, inspector, addresses: ["10.0.0.1:7000"], graceMs: 1_500, timeoutMs: 5_000 });
  return clusterStatusOf(await surveyor.poll().finally(() => inspector.close()));
}
