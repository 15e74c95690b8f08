// A sample is a message with the functions that write and read it. A release records its bytes, and today's code is compared with them.
import { deepEqual, equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { fromHex, hex, recording } from "./recordings.ts";

export interface Sample {
  readonly value: unknown;
  /** True if the release ignores bytes after the fields that it knows, so that later versions may append some. */
  readonly mayGrow: boolean;
  write(): Uint8Array;
  read(bytes: Uint8Array): unknown;
}

/** Names, numbers and derived values on which both ends of a connection must agree. Later versions may add some. */
export type Constants = Readonly<Record<string, Readonly<Record<string, string | number>>>>;

/** Recorded constants that the previous release does not read, so today's code no longer has them. */
const RETIRED: Readonly<Record<string, readonly string[]>> = {
  "discovery features": ["leave", "dialBack", "admission"],
  "group features": [
    ...["sharedHeartbeats", "removal", "termBase", "stateSync"],
    ...["spreading", "voteSwaps", "selfCommit", "pacing"],
  ],
};

export function exact<const T>(value: T, write: (value: T) => Uint8Array, read: Sample["read"]): Sample {
  return { value, mayGrow: false, write: () => write(value), read };
}
export const growing: typeof exact = (value, write, read) => ({ ...exact(value, write, read), mayGrow: true });

/** A frame that is recorded as its kind, followed by its payload. */
export function framed<const T>(
  value: T,
  write: (value: T) => { readonly kind: number; readonly payload: Uint8Array },
  read: (kind: number, payload: Uint8Array) => unknown,
): Sample {
  return growing(
    value,
    () => {
      const { kind, payload } = write(value);
      return Uint8Array.of(kind, ...payload);
    },
    (bytes) => read(bytes[0] as number, bytes.subarray(1)),
  );
}

export const mapValues = <T>(
  values: Readonly<Record<string, T>>,
  sample: (value: T) => Sample,
): Record<string, Sample> => Object.fromEntries(Object.entries(values).map(([name, value]) => [name, sample(value)]));

/** Names each sample `area: name`. */
export function byArea(areas: Readonly<Record<string, Readonly<Record<string, Sample>>>>): ReadonlyMap<string, Sample> {
  return new Map(
    Object.entries(areas).flatMap(([area, samples]) =>
      Object.entries(samples).map(([name, sample]) => [`${area}: ${name}`, sample] as const),
    ),
  );
}

export function recordMessages(samples: ReadonlyMap<string, Sample>, constants: Constants) {
  return { messages: Object.fromEntries([...samples].map(([name, sample]) => [name, hex(sample.write())])), constants };
}

export function testMessages(version: string, samples: ReadonlyMap<string, Sample>, constants: Constants): void {
  const recorded = recording<ReturnType<typeof recordMessages>>(version, "messages");
  describe(`messages of ${version}`, () => {
    for (const [name, bytes] of Object.entries(recorded.messages)) {
      it(`${name} is decoded, and encoded as ${version} reads it`, () => {
        const sample = samples.get(name);
        ok(sample, "every recorded message needs its sample");
        deepEqual(sample.read(fromHex(bytes)), sample.value);
        const written = hex(sample.write());
        equal(sample.mayGrow ? written.slice(0, bytes.length) : written, bytes);
      });
    }

    for (const [name, values] of Object.entries(recorded.constants)) {
      it(`constants keep their values: ${name}`, () => {
        const today = constants[name] ?? {};
        for (const [key, value] of Object.entries(values)) {
          if (RETIRED[name]?.includes(key)) ok(!Object.values(today).includes(value), `the bit of ${key} is reused`);
          else equal(today[key], value, key);
        }
      });
    }
  });
}
