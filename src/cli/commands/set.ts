import type { Key, ReplicatedMap } from "../../index.ts";
import { CliFailure, EXIT, wrongUsage } from "../../terminal/index.ts";
import { bytesOf } from "../../typed-json/index.ts";
import { type CliCall, defineCommand } from "../cli-command.ts";
import { asPeer } from "../join-network.ts";
import { KEY_TYPE_OPTION, keyIn, knownKey, possibleKeys } from "../key-arguments.ts";
import { AS_IS, type CollectionUse, checkUse, openCollections } from "../open-collections.ts";
import { durationMs } from "../settings.ts";
import { needsTags, parseValue, TYPED_OPTION } from "../typed-json.ts";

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
VALUE is JSON. It is not validated, so it must match what the service writes. A KEY
such as 42 gets the type of the map's keys. The command first downloads the group's whole state.

Exit codes: 1 the condition was not met, 4 the write was sent but its outcome is
unknown.`,
  example: `mosaik set shop/flags checkout '{"on": true}'`,
  usesNetwork: true,
  options: {
    "if-position": IF_POSITION,
    ttl: { type: "string", value: "1h", help: "expire the entry after this time" },
    "key-type": KEY_TYPE_OPTION,
    typed: TYPED_OPTION,
    bytes: { type: "boolean", help: "VALUE is the stored bytes in base64" },
  },
  async run(call) {
    const [, keyText = "", text = ""] = call.arguments;
    const { typed, bytes } = call.values;
    const value = bytes ? storedBytes(text) : parseValue("the value", text, typed);
    const ttlMs = durationMs("ttl", call.values.ttl);
    const condition = conditionOf(call.values["if-position"]);
    return write(call, (map, { hasCodec, mayBeUsed }) => {
      const key = keyIn(map, keyText, call.values["key-type"], mayBeUsed);
      if (!bytes && hasCodec) throw wrongUsage(CUSTOM_CODEC);
      if (!bytes && !typed) checkPlain(map, key);
      return map.set(key, value, { ttlMs, ...condition });
    });
  },
});

// `delete` is a reserved word.
export const deleteKey = defineCommand({
  name: "delete",
  parameters: "GROUP/MAP KEY",
  summary: "deletes a map entry",
  details: `
The command first downloads the group's whole state.

Exit codes: 1 the key was not found or the condition was not met, 4 the delete was
sent but its outcome is unknown.`,
  example: "mosaik delete shop/flags checkout",
  usesNetwork: true,
  options: { "if-position": IF_POSITION, "key-type": KEY_TYPE_OPTION },
  async run(call) {
    const condition = conditionOf(call.values["if-position"]);
    const [, text = ""] = call.arguments;
    // A key that exists in no type is simply not found.
    return write(call, (map) => map.delete(knownKey(map, text, call.values["key-type"]) ?? text, condition));
  },
});

type AnyMap = ReplicatedMap<Key, unknown>;

async function write(
  call: Pick<CliCall, "arguments" | "settings" | "signals" | "output"> & {
    readonly values: { readonly "key-type": string | undefined; readonly bytes?: boolean };
  },
  change: (map: AnyMap, use: CollectionUse) => ReturnType<AnyMap["delete"]>,
): Promise<number> {
  const [name = "", text = ""] = call.arguments;
  if (!/^[^/]+\/./.test(name)) throw wrongUsage("expected GROUP/MAP, such as `shop/flags`");
  // Rejects an invalid key before joining.
  possibleKeys(text, call.values["key-type"]);
  return asPeer(call, {}, async (network) => {
    const { defineMap } = await import("../../index.ts");
    const { group, collection = "" } = await openCollections(network, call);
    const use = await checkUse(call, { group: group.name, collection, kind: "map" });
    await group.sync({ signal: call.signals.asked });
    const map = group.collection(defineMap<Key, unknown>(collection, call.values.bytes ? { codec: AS_IS } : {}));
    const { result, position } = await change(map, use);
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

const CUSTOM_CODEC =
  "the map has a custom codec, so JSON would be misread: pass `--bytes` and the encoded value in base64";

/** Takes the base64 with or without the quotes that `get --bytes` prints. */
function storedBytes(text: string): Uint8Array {
  const bytes = bytesOf(text.replace(/^"(.*)"$/, "$1"));
  if (bytes === undefined) throw wrongUsage("with `--bytes`, the value must be base64");
  return bytes;
}

/**
 * Rejects plain JSON in place of a value that it cannot express. A new entry is compared with all others.
 *
 * @throws `CliFailure`
 */
function checkPlain(map: AnyMap, key: Key): void {
  if (map.size === 0) return;
  try {
    for (const value of map.has(key) ? [map.get(key)] : map.values()) if (!needsTags(value)) return;
  } catch (error) {
    throw (error as Error).name === "DecodeError" ? wrongUsage(CUSTOM_CODEC) : error;
  }
  const problem =
    "the service stores a bigint, bytes, a date, a map or a set here, which plain JSON would turn into a different type";
  throw wrongUsage(`${problem}: pass \`--typed\`, and write the value as \`mosaik get --typed\` prints it`);
}

function conditionOf(text: string | undefined): { readonly ifPosition?: number } {
  if (text === undefined) return {};
  if (!/^\d{1,15}$/.test(text)) throw wrongUsage("`--if-position` must be the position of an entry, or 0");
  return { ifPosition: Number(text) };
}
