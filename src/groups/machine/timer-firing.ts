/**
 * A *firing* is one of the application's commands that runs only if its timer is still set and due. Its bytes name the
 * timer first.
 */
import { LIMITS } from "../../env/index.ts";
import type { ByteReader, ByteWriter } from "../../wire/index.ts";
import type { PendingTimer } from "./timers.ts";

/** The reason for rejecting a firing whose timer has fired, or was cancelled or replaced, while it was in flight. */
export const STALE_TIMER = "mosaik:stale-timer";

/** No MessagePack or UTF-8 starts with the first of these bytes. */
const MAGIC = Buffer.from("\xc1mosaik/timer", "latin1");
// A symbol, so that no data from outside can have this field.
const FIRING = Symbol.for("mosaik.timer-firing/1");

export interface Firing {
  readonly timer: PendingTimer;
  readonly command: unknown;
}

/** A value for `execute`. */
export function firingCommand(timer: PendingTimer, command: unknown): object {
  return { [FIRING]: { timer, command } };
}

export function firingIn(value: unknown): Firing | undefined {
  return (value as Record<symbol, Firing> | null | undefined)?.[FIRING];
}

/** The application's command in a value for `execute`, whether or not that is a firing. */
export function commandIn(value: unknown): unknown {
  const firing = firingIn(value);
  return firing === undefined ? value : firing.command;
}

/** The application's command follows these bytes. */
export function writeFiringHead(writer: ByteWriter, { id, atMs, position }: PendingTimer): void {
  writer.fixed(MAGIC).text(id).varint(atMs).varint(position);
}

export function isFiring(bytes: Uint8Array, start: number, length: number): boolean {
  return bytes[start] === MAGIC[0] && length >= MAGIC.length && MAGIC.compare(bytes, start, start + MAGIC.length) === 0;
}

/** @throws DecodeError */
export function readFiringHead(reader: ByteReader): PendingTimer {
  reader.skip(MAGIC.length);
  return { id: reader.text(LIMITS.nameBytesMax), atMs: reader.varint(), position: reader.varint() };
}
