// Compares a replica with the state that its member saved at the same index.
import type { SnapshotReader, Storage } from "../../storage/index.ts";
import { DecodeError, decodeMessagePack } from "../../wire/index.ts";
import { readSnapshot, type SavedState } from "../catch-up/load-store.ts";
import { readChunks } from "../catch-up/read-chunks.ts";
import type { MemberContext } from "../context/member-context.ts";
import type { MachineOutbox } from "../machine/outbox.ts";
import type { Emitted } from "../machine/outbox-codec.ts";
import { kindOf } from "../machine/plain/plain-kinds.ts";
import { TIMERS } from "../machine/timers.ts";
import type { Steps } from "../replica/content-digest.ts";
import { OUTBOX } from "../replica/field-digests.ts";
import type { Replica } from "../replica/replica.ts";
import { Pause } from "../replica/time-slicing.ts";
import { DifferenceSearch } from "./first-difference.ts";
import { emptyReplica } from "./replay-store.ts";
import { inSlices, readSavedState } from "./saved-state.ts";

export type ReplayVerdict =
  /** `rounded`: only fractions differ, in their last digits. */
  | { readonly type: "equal" | "rounded" }
  | { readonly type: "differs"; readonly path: string }
  /** This build throws while it restores the saved state, for example in a migration. */
  | { readonly type: "unusable"; readonly cause: unknown };

/**
 * No entry may be applied meanwhile.
 *
 * @throws if the saved state cannot be read, or there is no memory for it; the reason of the member's end
 */
export async function compareWithSaved(
  context: MemberContext,
  storage: Storage,
  replica: Replica,
  saved: SavedState,
): Promise<ReplayVerdict> {
  const pause = new Pause(context.env, context.scope.signal);
  const isMigrated = saved.shapeVersion !== replica.shapeVersion;
  // Most deploys change no byte, and then need no second state in memory.
  if (!isMigrated && (await readSavedState(storage, (reader) => hasSameBytes(reader, replica, pause))))
    return { type: "equal" };
  const state = await readSavedState(storage, (reader) =>
    readSnapshot(whileMemoryLasts(reader, context), context, context.scope.signal),
  );
  const former = emptyReplica(context);
  former.restore(saved, state);
  if (former.failure !== undefined) return { type: "unusable", cause: former.failure.cause };
  const search = new DifferenceSearch(isMigrated);
  const steps = findDifference(search, former, replica);
  let step = steps.next();
  for (; step.done !== true; step = steps.next()) if (pause.isDue) await pause.take();
  if (step.value !== undefined) return { type: "differs", path: step.value };
  return { type: search.hasRounded ? "rounded" : "equal" };
}

async function hasSameBytes(reader: SnapshotReader, replica: Replica, pause: Pause): Promise<boolean> {
  const stored = readChunks(reader);
  let rest: Uint8Array = new Uint8Array(0);
  let bytes = 0;
  try {
    for await (const chunk of inSlices(replica.encodeSnapshot() ?? [], pause)) {
      for (let at = 0; at < chunk.length; ) {
        if (rest.length === 0) rest = (await stored.next()).value ?? rest;
        const length = Math.min(rest.length, chunk.length - at);
        if (length === 0 || Buffer.compare(rest.subarray(0, length), chunk.subarray(at, at + length)) !== 0)
          return false;
        rest = rest.subarray(length);
        at += length;
      }
      bytes += chunk.length;
    }
    return bytes === reader.head.bytes;
  } catch {
    // This build's state may not be encodable. Any other error occurs again when the saved state is decoded.
    return false;
  } finally {
    await stored.return();
  }
}

function whileMemoryLasts(reader: SnapshotReader, { env }: MemberContext): SnapshotReader {
  const read: SnapshotReader["read"] = async (from, length) => {
    if (from > 0 && env.isMemoryShort?.() === true) throw new Error("the heap has no space for a second state");
    return reader.read(from, length);
  };
  return { head: reader.head, read, close: () => reader.close() };
}

function* findDifference(search: DifferenceSearch, former: Replica, replica: Replica): Steps<string | undefined> {
  const path = yield* findInState(search, former, replica);
  if (path !== undefined) return path;
  const [saved, replayed] = [former.machine.outbox, replica.machine.outbox];
  if (saved === undefined || replayed === undefined) return undefined;
  if ((yield* search.find(timersOf(saved), timersOf(replayed))) !== undefined) return TIMERS;
  for (const { queue, messages } of saved.backlogs) {
    const others = replayed.backlogOf(queue).messages;
    if (messages.length !== others.length) return OUTBOX;
    for (const [at, message] of messages.entries()) {
      if (!(yield* isSameMessage(search, message, others[at] as Emitted))) return OUTBOX;
      yield;
    }
  }
  return undefined;
}

/** A top-level key is named only if `state()` has it, because any other may be users' data. */
function* findInState(search: DifferenceSearch, former: Replica, replica: Replica): Steps<string | undefined> {
  const [saved, replayed] = [former, replica].map(({ machine }) => machine.plainState?.()) as [object, object];
  if (kindOf(saved) !== "record" || kindOf(replayed) !== "record") {
    const path = yield* search.find(saved, replayed);
    return path === undefined ? undefined : `state${path}`;
  }
  // A field that an earlier build had remains only on members that restored a snapshot with it.
  const removed = new Set([...former.plainFields.removed, ...replica.plainFields.removed]);
  const fieldOf = (state: object, key: string): unknown =>
    Object.hasOwn(state, key) ? Reflect.get(state, key) : undefined;
  for (const key of [...Object.keys(saved), ...Object.keys(replayed).filter((one) => !Object.hasOwn(saved, one))]) {
    const path = removed.has(key) ? undefined : yield* search.find(fieldOf(saved, key), fieldOf(replayed, key));
    if (path !== undefined) return `${replica.plainFields.current.includes(key) ? key : "state[…]"}${path}`;
    yield;
  }
  return undefined;
}

/** Ordered by id, because a command may set its timers in the order of an object's keys. */
function timersOf({ timers }: MachineOutbox): unknown {
  const all = Array.from(timers?.values() ?? [], ({ id, atMs, position }) => [`:${id}`, [atMs, position]]);
  return Object.fromEntries(all);
}

function* isSameMessage(search: DifferenceSearch, saved: Emitted, replayed: Emitted): Steps<boolean> {
  if (saved.position !== replayed.position || saved.part !== replayed.part) return false;
  if (saved.options === replayed.options && Buffer.compare(saved.value, replayed.value) === 0) return true;
  return (yield* search.find(contentOf(saved), contentOf(replayed))) === undefined;
}

/** A migration may reorder the keys of a message. With an unknown codec, the order of its bytes is ignored instead. */
function contentOf({ value, options }: Emitted): unknown {
  const sortedOptions = Buffer.from(options).sort();
  try {
    return [decodeMessagePack(value, 2), sortedOptions];
  } catch (cause) {
    if (cause instanceof DecodeError) return [Uint8Array.from(value).sort(), sortedOptions];
    throw cause;
  }
}
