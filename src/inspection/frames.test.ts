import { deepEqual, equal, throws } from "node:assert/strict";
import { test } from "node:test";
import { LIMITS } from "../env/index.ts";
import { type PeerId, UniqueId } from "../identity/index.ts";
import { DecodeError } from "../wire/index.ts";
import {
  decodeQuestion,
  decodeShown,
  encodeQuestion,
  encodeShown,
  INSPECTION_FRAMES,
  type Question,
  TOPIC,
} from "./frames.ts";

const GROUP = UniqueId.from("stock");
const READ = { group: GROUP, proof: Uint8Array.of(1, 2), collection: "flags", key: "a", isCurrent: true, known: 300 };
const PROOF = new Uint8Array(32).fill(7);
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

test("questions have these bytes, since nodes of other versions read them", () => {
  const written: readonly (readonly [Question, string])[] = [
    [{ id: 1, topic: TOPIC.metrics, since: 300 }, "0103ac02"],
    [{ id: 1, topic: TOPIC.events, since: 300, groupProofs: [] }, "0104ac0200"],
    [{ id: 1, topic: TOPIC.report, since: 0, groupProofs: [PROOF, PROOF] }, `01010002${"07".repeat(64)}`],
    [
      { id: 2, topic: TOPIC.content, since: 0, read: READ },
      `020600${hex(UniqueId.toBytes(GROUP))}020102${"05"}${hex(Buffer.from("flags"))}01${"010161"}${"01ac02"}`,
    ],
    [
      { id: 3, topic: TOPIC.jobs, since: 0, read: { ...READ, page: { state: "done", offset: 300, limit: 20 } } },
      `030700${hex(UniqueId.toBytes(GROUP))}02010205${hex(Buffer.from("flags"))}0101016101ac02${"04646f6e65ac0214"}`,
    ],
    [
      {
        id: 4,
        topic: TOPIC.timers,
        since: 0,
        timers: { group: GROUP, proof: READ.proof, isCurrent: true, prefix: "a", limit: 300 },
      },
      `040a00${hex(UniqueId.toBytes(GROUP))}020102${"01"}${"0161"}${"ac02"}`,
    ],
  ];
  for (const [question, bytes] of written) {
    equal(hex(encodeQuestion(question)), bytes);
    // A later version may append fields.
    deepEqual(decodeQuestion(Buffer.from(`${bytes}ffff`, "hex")), question);
  }
});

test("a question without proofs asks for no hidden group, and a question has a limited number of whole proofs", () => {
  deepEqual(decodeQuestion(Buffer.from("0104ac02", "hex")), { id: 1, topic: TOPIC.events, since: 300 });
  for (const groupProofs of [Array(LIMITS.inspectorGroupSecretsMax + 1).fill(PROOF), [PROOF.subarray(1)]])
    throws(() => decodeQuestion(encodeQuestion({ id: 1, topic: TOPIC.report, since: 0, groupProofs })), DecodeError);
});

test("a reason that is too long is cut, so that its reader gets the refusal", () => {
  const reason = "Missing: bob, ".repeat(100);
  const refusal = INSPECTION_FRAMES.refused.decode(INSPECTION_FRAMES.refused.encode({ id: 1, code: 503, reason }));
  deepEqual(refusal, { id: 1, code: 503, reason: reason.slice(0, LIMITS.refusalReasonBytesMax) });
});

test("a request with too long a name, key or proof is refused", () => {
  const question = (more: object): Uint8Array =>
    encodeQuestion({ id: 1, topic: TOPIC.content, since: 0, read: { ...READ, ...more } });
  for (const more of [
    { collection: "x".repeat(LIMITS.nameBytesMax + 1) },
    { key: "x".repeat(LIMITS.collectionKeyBytesMax + 1) },
    { proof: new Uint8Array(LIMITS.helloProofBytesMax + 1) },
  ]) {
    throws(() => decodeQuestion(question(more)), DecodeError);
  }
  const { key, known } = decodeQuestion(question({ key: undefined, known: undefined })).read ?? {};
  deepEqual([key, known], [undefined, undefined]);
});

test("the tickets of an inspection client have these bytes, and are no larger than an entry", () => {
  const shown = { tickets: [{ class: GROUP, data: Uint8Array.of(7, 8) }], tags: ["a"] };
  const bytes = `2401${hex(UniqueId.toBytes(GROUP))}020708${"010161"}`;
  equal(hex(encodeShown(shown)), bytes);
  deepEqual(decodeShown(Uint8Array.from(Buffer.from(`${bytes}ffff`, "hex"))), shown);
  throws(() => decodeShown(Buffer.concat([encodeShown(shown), Buffer.alloc(LIMITS.entryBytesMax)])), DecodeError);
});

test("the frames for circuits have these bytes, and may gain fields", () => {
  const target = GROUP as string as PeerId;
  const [id, grant] = [hex(UniqueId.toBytes(target)), { target, token: Uint8Array.of(1, 2), reason: "a" }];
  deepEqual(
    [hex(INSPECTION_FRAMES.circuit.encode(target)), hex(INSPECTION_FRAMES.grant.encode(grant))],
    [id, `${id}0201020161`],
  );
  const longer = (bytes: Uint8Array): Uint8Array => Uint8Array.of(...bytes, 255);
  deepEqual(
    [
      INSPECTION_FRAMES.circuit.decode(longer(INSPECTION_FRAMES.circuit.encode(target))),
      INSPECTION_FRAMES.grant.decode(longer(INSPECTION_FRAMES.grant.encode(grant))),
    ],
    [target, grant],
  );
});
