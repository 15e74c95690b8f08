import { deepEqual, equal, match, ok } from "node:assert/strict";
import { it } from "node:test";
import type { CliCall } from "../../../src/cli/cli-command.ts";
import { COMMANDS } from "../../../src/cli/commands/index.ts";
import { asPeer } from "../../../src/cli/join-network.ts";
import { parseCall } from "../../../src/cli/parse-arguments.ts";
import { Settings } from "../../../src/cli/settings.ts";
import { Network } from "../../../src/index.ts";

const SERVICE = { MOSAIK_NETWORK: "shop", MOSAIK_LISTEN: "127.0.0.1:0", MOSAIK_ADVERTISE: "127.0.0.9:7000" };

/** The addresses that a command gives to its peers, and what it prints on standard error. */
async function joined(name: string, args: readonly string[], variables: Record<string, string>) {
  const command = COMMANDS.find((one) => one.name === name);
  ok(command);
  const settings = new Settings(parseCall(command, args).values, variables);
  const notes: string[] = [];
  const output = { note: (text: string) => notes.push(text) };
  const call = { settings, output, signals: { asked: new AbortController().signal } } as unknown as CliCall;
  const options = "listen" in command.options ? { listen: settings.listen, needsPeers: false } : {};
  const addresses = await asPeer(call, options, async (network) => network.status().addresses.join());
  return { addresses, notes };
}

it("commands that run as nodes take `--advertise`, or else MOSAIK_ADVERTISE", async () => {
  for (const [name = "", ...args] of [["beacon"], ["vote", "shop"], ["leader", "shop", "--", "true"]]) {
    const { addresses } = await joined(name, ["--advertise", "127.0.0.8:1", ...args], SERVICE);
    equal(addresses, "127.0.0.8:1");
  }
  deepEqual(await joined("beacon", [], SERVICE), { addresses: "127.0.0.9:7000", notes: [] });
  const alone = await joined("beacon", ["--listen", "127.0.0.1:0"], { ...SERVICE, MOSAIK_LISTEN: "" });
  equal(alone.addresses, "127.0.0.9:7000");
});

it("a command in a service's environment does not advertise the service's address", async () => {
  await using service = await Network.create("shop", { listen: "127.0.0.1:0", logger: false });
  const [address = ""] = service.status().addresses;
  const variables = { ...SERVICE, MOSAIK_LISTEN: address, MOSAIK_BOOTSTRAP: address };
  match((await joined("listen", ["prices"], variables)).addresses, /^127\.0\.0\.1:\d+$/);
  const beacon = await joined("beacon", ["--listen", "127.0.0.1:0"], variables);
  match(beacon.addresses, /^127\.0\.0\.1:\d+$/);
  match(beacon.notes.join(), /MOSAIK_ADVERTISE is ignored/);
});
