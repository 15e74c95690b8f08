import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { collectionsMachine } from "../../src/collections/state/index.ts";
import { runtimeOf } from "../../src/groups/index.ts";
import { UniqueId } from "../../src/index.ts";
import { ByteReader, ByteWriter } from "../../src/wire/index.ts";
import { fromHex, hex, recording } from "./recordings.ts";

/**
 * Replays a release's `operations.json`, a frozen copy of a `formats-queues` file in test/features/collections, which `--update` rewrites.
 *
 * @param version - the release's version of collections
 */
export function testOperations(release: string, version: number): void {
  const { commands, snapshot } = recording<Record<"commands" | "snapshot", string[]>>(release, "operations");
  test(`the operations of job queues are encoded and applied as in ${release}`, () => {
    const runtime = runtimeOf(collectionsMachine());
    const replica = runtime.create();
    const id = UniqueId.from("test");
    for (const [at, recorded] of commands.entries()) {
      const bytes = fromHex(recorded);
      const command = runtime.readCommand(new ByteReader(bytes), bytes.length);
      const writer = new ByteWriter();
      runtime.writeCommand(writer, command.value);
      equal(hex(writer.finish()), recorded);
      const place = { position: at + 1, index: at + 1, term: 1, timeMs: Date.UTC(2026, 0) + at };
      replica.apply(command, { ...place, version, groupId: id, networkId: id, random: () => 0 });
    }
    deepEqual(([...(replica.snapshot?.(2) ?? [])] as Uint8Array[]).map(hex), snapshot);
  });
}
