import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { describe, it } from "node:test";
import { codePoint } from "../../test/support/code-point.ts";
import fc from "../../test/support/property.ts";
import { AssertionError, LIMITS } from "../env/index.ts";
import { UniqueId } from "../identity/index.ts";
import { DecodeError } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";
import {
  decodeClose,
  decodeHello,
  encodeClose,
  encodeHello,
  HELLO_PAYLOAD_BYTES_MAX,
  HELLO_SECTIONS_MAX,
  negotiateVersion,
} from "./control-frames.ts";
import type { ReceivedHello } from "./types.ts";

const range = fc
  .tuple(fc.integer({ min: 1, max: 0xffff }), fc.integer({ min: 1, max: 0xffff }))
  .map(([a, b]) => ({ versionMin: Math.min(a, b), versionMax: Math.max(a, b) }));

const sections = fc
  .array(fc.tuple(fc.nat(0xffff), fc.uint8Array({ maxLength: 100 })), { maxLength: HELLO_SECTIONS_MAX })
  .map((list) => new Map(list));

const hello: fc.Arbitrary<ReceivedHello> = fc
  .record({
    range,
    network: fc.string().map((name) => UniqueId.from(name)),
    features: fc.nat(0xffffffff),
    proof: fc.uint8Array({ maxLength: LIMITS.helloProofBytesMax }),
    payload: fc.uint8Array({ maxLength: 2_000 }),
    sections,
  })
  .map(({ range, ...rest }) => ({ ...range, ...rest }));

/** The hello of a 0.1.0 peer. */
const RELEASED = {
  hex: "01ac02d86ec90a21034096602389cb4de70a54e5ee462e590b6b7299a1f49683289b64800000050301020312612072656c6561736564207061796c6f6164",
  hello: {
    versionMin: 1,
    versionMax: 300,
    network: UniqueId.from("orders"),
    features: 0x80000005,
    proof: Uint8Array.of(1, 2, 3),
    payload: new TextEncoder().encode("a released payload"),
  },
};

/** Random bytes, and valid hellos that were changed or cut off. */
function damaged(good: fc.Arbitrary<Uint8Array>): fc.Arbitrary<Uint8Array> {
  const changes = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 4 });
  const broken = fc.tuple(good, changes, fc.nat()).map(([bytes, changed, cut]) => {
    const copy = bytes.slice(0, cut % (bytes.length + 1));
    for (const [at, value] of changed) if (copy.length > 0) copy[at % copy.length] = value;
    return copy;
  });
  return fc.oneof(fc.uint8Array({ maxLength: 200 }), broken);
}

function valueOrDecodeError(decode: () => unknown): void {
  try {
    decode();
  } catch (error) {
    ok(error instanceof DecodeError, String(error));
  }
}

describe("Hello", () => {
  it("round-trips", () => {
    fc.assert(fc.property(hello, (sent) => deepEqual(decodeHello(encodeHello(sent)), sent)));
  });

  it("decodes or throws a DecodeError, however it is damaged", () => {
    fc.assert(fc.property(damaged(hello.map(encodeHello)), (bytes) => valueOrDecodeError(() => decodeHello(bytes))));
  });

  it("of a 0.1.0 peer has no sections, and is still accepted", () => {
    deepEqual(decodeHello(Buffer.from(RELEASED.hex, "hex")), { ...RELEASED.hello, sections: new Map() });
  });

  it("begins with all that a 0.1.0 peer reads; that peer skips what follows", () => {
    fc.assert(
      fc.property(sections, (sections) => {
        const bytes = Buffer.from(encodeHello({ ...RELEASED.hello, sections })).toString("hex");
        ok(bytes.startsWith(RELEASED.hex));
        equal(bytes.length === RELEASED.hex.length, sections.size === 0);
      }),
    );
  });

  it("refuses sections that are not sorted, come twice, are cut off or too many", () => {
    const bare = encodeHello(RELEASED.hello);
    const withMore = (...more: number[]): Uint8Array => Buffer.concat([bare, Uint8Array.from(more)]);
    deepEqual(
      decodeHello(withMore(3, 0, 16, 1, 9)).sections,
      new Map([
        [3, Uint8Array.of()],
        [16, Uint8Array.of(9)],
      ]),
    );
    throws(() => decodeHello(withMore(16, 0, 3, 0)), DecodeError);
    throws(() => decodeHello(withMore(16, 0, 16, 0)), DecodeError);
    throws(() => decodeHello(withMore(16)), DecodeError);
    throws(() => decodeHello(withMore(16, 2, 9)), DecodeError);
    throws(() => decodeHello(withMore(0x80, 0x80, 4, 0)), DecodeError);
    const list = Array.from({ length: HELLO_SECTIONS_MAX + 1 }, (_, number) => [number, 0]).flat();
    equal(decodeHello(withMore(...list.slice(2))).sections.size, HELLO_SECTIONS_MAX);
    throws(() => decodeHello(withMore(...list)), DecodeError);
  });

  it("fits its frame with every field at its limit, and cannot exceed a limit", () => {
    const proof = new Uint8Array(LIMITS.helloProofBytesMax);
    const largest = {
      versionMin: 0xffff,
      versionMax: 0xffff,
      network: UniqueId.from("n"),
      features: 0xffffffff,
      proof,
      payload: new Uint8Array(HELLO_PAYLOAD_BYTES_MAX),
    };
    ok(encodeHello(largest).length <= LIMITS.helloBytesMax);
    // Number and length of the section take three bytes.
    const encoded = encodeHello({ ...largest, sections: new Map([[16, new Uint8Array(512 - 3)]]) });
    equal(decodeHello(encoded).sections.get(16)?.length, 512 - 3);
    throws(() => encodeHello({ ...largest, sections: new Map([[16, new Uint8Array(1024)]]) }), AssertionError);
    throws(() => encodeHello({ ...largest, payload: new Uint8Array(HELLO_PAYLOAD_BYTES_MAX + 1) }), AssertionError);
    throws(() => encodeHello({ ...largest, proof: new Uint8Array(proof.length + 1) }), AssertionError);
    throws(() => encodeHello({ ...largest, versionMin: 2, versionMax: 1 }), AssertionError);
  });

  it("with an empty or a zero range of versions is refused", () => {
    const bytes = encodeHello({
      versionMin: 1,
      versionMax: 1,
      network: UniqueId.from("n"),
      features: 0,
      proof: new Uint8Array(0),
      payload: new Uint8Array(0),
    });
    throws(() => decodeHello(Uint8Array.from([2, ...bytes.subarray(1)])), DecodeError);
    throws(() => decodeHello(Uint8Array.from([0, ...bytes.subarray(1)])), DecodeError);
  });
});

describe("negotiateVersion", () => {
  it("is the highest that both speak, on both ends alike", () => {
    fc.assert(
      fc.property(range, range, (ours, theirs) => {
        const version = negotiateVersion(ours, theirs);
        equal(version, negotiateVersion(theirs, ours));
        const isCommon = (candidate: number) =>
          [ours, theirs].every(({ versionMin, versionMax }) => candidate >= versionMin && candidate <= versionMax);
        const candidates = [ours.versionMax, theirs.versionMax].filter(isCommon);
        equal(version, candidates[0]);
      }),
    );
  });
});

describe("the close frame", () => {
  const notice = fc.record({ code: fc.nat(0xffffff), reason: fc.string({ unit: codePoint, maxLength: 400 }) });

  it("carries code and reason; a long reason is cut between characters", () => {
    fc.assert(
      fc.property(notice, (sent) => {
        const got = decodeClose(encodeClose(sent));
        equal(got.code, sent.code);
        ok(sent.reason.startsWith(got.reason));
        const lost = sent.reason.length - got.reason.length;
        // A reason is cut only if it is too long, and never by more than one character too many.
        if (lost > 0) ok(Buffer.byteLength(got.reason) > LIMITS.closeReasonBytesMax - 4);
        ok(Buffer.byteLength(got.reason) <= LIMITS.closeReasonBytesMax);
      }),
    );
  });

  it("decodes or throws a DecodeError, however it is damaged", () => {
    fc.assert(fc.property(damaged(notice.map(encodeClose)), (bytes) => valueOrDecodeError(() => decodeClose(bytes))));
  });

  it("with a longer reason, or more behind it, is refused", () => {
    const long = new ByteWriter()
      .varint(200)
      .text("x".repeat(LIMITS.closeReasonBytesMax + 1))
      .finish();
    throws(() => decodeClose(long), DecodeError);
    throws(() => decodeClose(Buffer.concat([encodeClose({ code: 200, reason: "" }), Uint8Array.of(0)])), DecodeError);
  });
});
