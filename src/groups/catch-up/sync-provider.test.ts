import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { incarnation } from "../../../test/support/groups/kit.ts";
import { LIMITS, Scope, silentLogger, VirtualWorld } from "../../env/index.ts";
import type { SnapshotReader } from "../../storage/index.ts";
import { SessionTable } from "../log/session-table.ts";
import { defineMachine } from "../machine/define.ts";
import { runtimeOf } from "../machine/runtime.ts";
import type { SyncFrame } from "../peers/frames.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import { encodeSnapshot } from "../replica/snapshot-format.ts";
import { decodeSyncMessage, encodeSyncMessage } from "./sync-messages.ts";
import { SyncProvider } from "./sync-provider.ts";

const ours = incarnation("ada");
const INDEX = 8;

function readerOf(chunks: readonly string[]): SnapshotReader {
  const place = { position: 5, timeMs: 0, openIndex: 2, establishedIndex: 3 };
  const facts = { ...place, incarnation: ours, origins: [], agreed: undefined, machine: { name: "m", version: 1 } };
  const data = Buffer.concat([...encodeSnapshot(facts, new SessionTable(), chunks)]);
  return {
    head: { index: INDEX, term: 1, configuration: new Uint8Array(0), bytes: data.length },
    read: async (from, length) => data.subarray(from, from + length),
    close: async () => {},
  };
}

/** A provider whose snapshot has the rows `a` and `b`, and members that talk to it frame by frame. */
function bench(world: VirtualWorld) {
  const env = world.env("provider");
  const scope = new Scope(env, (cause) => world.fail(cause as Error));
  const seen = { restores: 0, warnings: [] as string[], reader: readerOf(["a", "b"]) as SnapshotReader | undefined };
  const machine = defineMachine("m", {
    state: (): string[] => [],
    commands: {},
    snapshot: (rows) => rows,
    restore: (chunks) => {
      seen.restores++;
      return [...chunks];
    },
    sync: {
      provider: (rows) => ({ row: (at: number) => rows[at], zeros: (length: number) => new Uint8Array(length) }),
      session: async () => {},
    },
  });
  const logger = { ...silentLogger, warn: (fields: object) => seen.warnings.push(`${Reflect.get(fields, "cause")}`) };
  const server = { readerOf: (index: number) => (index === INDEX ? seen.reader : undefined), keepOpen: () => {} };
  const runtime = runtimeOf(machine);
  const provider = new SyncProvider({ env, scope, logger, name: "g", incarnation: ours, runtime, server });
  const open = ({ version = 1, index = INDEX, of = ours } = {}) => {
    /** Decoded replies, and the reason of a refusal. */
    const got: unknown[] = [];
    const onFrame = (frame: SyncFrame): number =>
      got.push("data" in frame ? decodeSyncMessage(frame.data) : Reflect.get(frame, "reason"));
    const connection = { isOpen: true, machine: { version }, send: onFrame } as unknown as MemberConnection;
    provider.onFrame(connection, { type: "sync-open", session: 1, incarnation: of, index });
    const send = (data: Uint8Array): void => provider.onFrame(connection, { type: "sync-request", session: 1, data });
    return { got, send, ask: (...request: unknown[]) => send(encodeSyncMessage(request, "request")) };
  };
  return { provider, seen, open, settle: () => scope.sleep(10) };
}

type Bench = ReturnType<typeof bench>;
function withBench(title: string, play: (bench: Bench) => Promise<void>): void {
  test(title, () => {
    const world = new VirtualWorld({ seed: 1, eventsMax: 10_000, virtualMsMax: 60_000 });
    return world.run(() => play(bench(world)));
  });
}

const BAD: Record<string, [(member: ReturnType<Bench["open"]>) => void, RegExp]> = {
  "undecodable bytes": [({ send }) => send(Uint8Array.of(0xc1)), /DecodeError/],
  "an inherited name": [({ ask }) => ask("toString"), /no handler named `toString`: inherited methods/],
  "an input that makes the handler throw": [({ ask }) => ask("zeros", -1), /RangeError/],
  "a request for too large a reply": [({ ask }) => ask("zeros", LIMITS.syncMessageBytesMax), /must be at most/],
  "too many requests at a time": [
    ({ ask }) => Array.from({ length: LIMITS.syncRequestsInFlightMax + 1 }, () => ask("row", 0)),
    /too many requests in flight/,
  ],
  "requests for too many bytes in total": [
    ({ ask }) => Array.from({ length: 3 }, () => ask("zeros", 1_000_000)),
    /transferred too many bytes/,
  ],
};
for (const [what, [misbehave, warning]] of Object.entries(BAD)) {
  withBench(`a member that sends ${what} ends only its own session`, async ({ open, seen, settle }) => {
    const [bad, good] = [open(), open()];
    misbehave(bad);
    good.ask("row", 0);
    await settle();
    bad.ask("row", 1);
    good.ask("row", 1);
    await settle();
    deepEqual([bad.got.at(-1), good.got, seen.warnings.length], ["failed", ["a", "b"], 1]);
    match(seen.warnings.join(), warning);
    equal(seen.restores, 1);
  });
}

withBench("a session needs the same version, an offered snapshot and a free slot", async ({ open, seen }) => {
  deepEqual(open({ version: 2 }).got, ["unsupported"]);
  deepEqual(open({ index: INDEX + 1 }).got, ["gone"]);
  deepEqual(open({ of: incarnation("bob") }).got, ["gone"]);
  for (let i = 0; i < LIMITS.syncSessionsMax; i++) deepEqual(open().got, []);
  deepEqual(open().got, ["busy"]);
  equal(seen.restores, 0);
});

withBench("closing a snapshot ends its sessions and releases its state", async ({ open, seen, provider, settle }) => {
  const member = open();
  member.ask("row", 0);
  await settle();
  seen.reader = undefined;
  provider.tick();
  deepEqual([member.got, provider.counts], [["a", "gone"], { syncSessions: 0, syncStates: 0 }]);
});
