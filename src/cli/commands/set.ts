import type { ReplicatedMap } from "../../index.ts";
import { type CliCall, defineCommand, EXIT } from "../cli-command.ts";
import { CliFailure, wrongUsage } from "../failure.ts";
import { asPeer, parseJson } from "../join-network.ts";
import { openCollections } from "../open-collections.ts";
import { durationMs } from "../settings.ts";

const IF_POSITION = {
  type: "string",
  value: "N",
  help: "only if the entry is at position N (0: no entry)",
} as const;

export const set = defineCommand({
  name: "set",
  parameters: "GROUP/MAP KEY VALUE",
  summary: "writes a map entry and prints its position",
  details: `
VALUE is JSON. It is not validated, so it must match what the service writes. This
process replicates the group while it runs.

Exit codes: 1 the condition was not met, 4 the write was sent but its outcome is
unknown.`,
  example: `mosaik set shop/flags checkout '{"on": true}'`,
  usesNetwork: true,
  options: {
    "if-position": IF_POSITION,
    ttl: { type: "string", value: "1h", help: "expire the entry after this time" },
  },
  async run(call) {
    const [, key = "", text = ""] = call.arguments;
    const value = parseJson("the value", text);
    const ttlMs = durationMs("ttl", call.values.ttl);
    const ifPosition = positionOf(call.values["if-position"]);
    return write(call, (map) => map.set(key, value, { ttlMs, ifPosition }));
  },
});

// `delete` is a reserved word.
export const deleteKey = defineCommand({
  name: "delete",
  parameters: "GROUP/MAP KEY",
  summary: "deletes a map entry",
  details: `
This process replicates the group while it runs.

Exit codes: 1 the key was not found or the condition was not met, 4 the delete was
sent but its outcome is unknown.`,
  example: "mosaik delete shop/flags checkout",
  usesNetwork: true,
  options: { "if-position": IF_POSITION },
  async run(call) {
    const [, key = ""] = call.arguments;
    const ifPosition = positionOf(call.values["if-position"]);
    return write(call, (map) => map.delete(key, { ifPosition }));
  },
});

async function write(
  call: Pick<CliCall, "arguments" | "settings" | "signals" | "output">,
  change: (map: ReplicatedMap<string, unknown>) => ReturnType<ReplicatedMap<string, unknown>["delete"]>,
): Promise<number> {
  if (!/^[^/]+\/./.test(call.arguments[0] ?? "")) throw wrongUsage("expected GROUP/MAP, such as `shop/flags`");
  return asPeer(call, {}, async (network) => {
    const { defineMap } = await import("../../index.ts");
    const { group, collection = "" } = await openCollections(network, call);
    const { result, position } = await change(group.collection(defineMap<string, unknown>(collection)));
    if (!result)
      throw new CliFailure(
        EXIT.no,
        "unchanged",
        "nothing was changed: key not found, or `--if-position` does not match",
      );
    call.output.print({ position }, String(position));
    return EXIT.done;
  });
}

function positionOf(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (!/^\d{1,15}$/.test(text)) throw wrongUsage("`--if-position` must be the position of an entry, or 0");
  return Number(text);
}
