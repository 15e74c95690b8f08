// After a rollback, an older release may have to restore a newer one's backup. A backup of collections therefore uses a
// newer format only while its state needs it, for example while an entry has `expiresAt`.
import { deepEqual, equal } from "node:assert/strict";
import { type CollectionGroup, defineMap } from "../../../../src/collections/index.ts";
import { ExportReader } from "../../../../src/groups/formation/state-export.ts";
import { scenario } from "../../../support/groups/nodes.ts";

const Tokens = defineMap<string, number>("tokens");
/** Version 0.2.0 reads only the parts of a snapshot up to this type. */
const RELEASED_PART_MAX = 3;

/**
 * Exports the group. `format` is the state machine version that the export declares, and whether it has parts that
 * 0.2.0 cannot read. So `[1, false]` is the format of 0.2.0, and `[2, true]` needs a later release.
 */
async function backUp(group: CollectionGroup) {
  const parts: Uint8Array[] = [];
  const reader = new ExportReader({
    add: (part) => void parts.push(part as Uint8Array),
    [Symbol.iterator]: () => parts.values(),
  });
  const bytes: Uint8Array[] = [];
  for await (const chunk of group.export()) bytes.push(chunk);
  for (const chunk of bytes) reader.push(chunk);
  const hasNewParts = parts.some((part) => (part[0] as number) > RELEASED_PART_MAX);
  return { bytes, format: [reader.end().machine.version, hasNewParts] };
}

scenario("a backup of collections has the format of 0.2.0 unless an entry has `expiresAt`", async (nodes) => {
  const group = (await nodes.start("ada")).collections.join("shop", { expect: 1 });
  const expiresAt = nodes.world.env("ada").clock.wallMs() + 3_600_000;
  await group.collection(Tokens).set("ttl", 1, { ttlMs: 3_600_000 });
  await group.collection(Tokens).set("deadline", 2, { expiresAt });
  deepEqual((await backUp(group)).format, [2, true]);
  await group.collection(Tokens).delete("deadline");
  const { bytes, format } = await backUp(group);
  deepEqual(format, [1, false]);

  const network = await nodes.start("bob", { network: "other", bootstrap: [], hasUnseenHistory: true });
  const tokens = network.collections.join("shop", { expect: 1, from: bytes }).collection(Tokens);
  await tokens.set("deadline", 3, { expiresAt });
  equal(tokens.size, 2);
});
