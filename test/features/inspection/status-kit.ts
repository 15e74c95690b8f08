/** A shop with a state machine and locks, and an operator who runs `mosaik status`. */
import { statusText } from "../../../src/cli/commands/status-text.ts";
import { hashBytes, Identity, secretsOf, UniqueId } from "../../../src/identity/index.ts";
import { defineMachine } from "../../../src/index.ts";
import * as inspection from "../../../src/inspection/index.ts";
import { defineLocks } from "../../compat/builds/builds.ts";
import type { NodeOptions, Nodes } from "../../support/groups/nodes.ts";
import type { CommandCode } from "./hidden-groups-kit.ts";

export const NETWORK_SECRET = "the secret of this network";

export const Orders = defineMachine("orders", {
  state: () => ({}),
  commands: { place: () => 0, cancel: () => 0, refund: () => 0 },
  signature: "eu",
  onTimer: () => "cancel" as const,
});

/** Starts `ada`, who leads `orders`, and `bob` and `cyd`. */
export async function startShop(
  nodes: Nodes,
  optionsOf: (name: string) => NodeOptions = () => ({}),
  groupSecret?: string,
) {
  const join = async (nodeName: string) => {
    const network = await nodes.start(nodeName, { nodeName, secret: NETWORK_SECRET, ...optionsOf(nodeName) });
    const options = { expect: 3, tuning: { spreadLeaders: false }, secret: groupSecret };
    const locks = network.collections.join("shop", options).collection(defineLocks("stock"));
    return { network, locks, orders: network.groups.join("orders", { ...options, machine: Orders }) };
  };
  const [ada, bob, cyd] = [await join("ada"), await join("bob"), await join("cyd")];
  await ada.network.when.ready();
  await ada.orders.transferLeadership(ada.network.peerId);
  /** Starts calls that wait for a lock until their node closes. */
  const waitFor = (key: string, count: number): void => {
    for (let left = count; left > 0; left--) cyd.locks.acquire(key).catch(() => undefined);
  };
  return { ada, bob, waitFor };
}

export function statusCommand(nodes: Nodes, code: CommandCode = inspection, address = "10.0.0.1:7000") {
  const env = nodes.world.env("client");
  const identity = Identity.fromSeed(hashBytes("client"));
  const transport = nodes.wire.transport({ env, identity, address: "10.9.9.9:1" });
  const network = UniqueId.from("test");
  const inspector = new code.InspectionClient({
    env,
    identity,
    transport,
    network,
    secrets: secretsOf(NETWORK_SECRET),
  });
  nodes.onClose(() => inspector.close());
  const surveyor = new code.Surveyor({
    env,
    inspector,
    addresses: [address],
    graceMs: 1_500,
    timeoutMs: 5_000,
  });
  return async (groupSecret?: string, { hasEvents = false } = {}) => {
    const survey = await surveyor.poll({ groupSecrets: secretsOf(groupSecret), hasEvents });
    const json = code.clusterStatusOf(survey);
    return { survey, json, text: statusText("test", json, survey.atMs) };
  };
}
