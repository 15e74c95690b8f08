import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { incarnation, peer, sharedLinks, store } from "../../../test/support/groups/kit.ts";
import { LIMITS } from "../../env/index.ts";
import type { Entry, Envelope, MemberId } from "../../raft/index.ts";
import { memberId } from "../log/member-id.ts";
import { encodeFrame, type MemberFrame } from "../peers/frames.ts";
import type { MemberConnections } from "../peers/member-connections.ts";
import { sendRaft } from "./send-raft.ts";

const [ADA, BOB] = [memberId(peer("ada"), store("ada")), memberId(peer("bob"), store("bob"))];
const HOME = incarnation("home");

/** The frames that one step's messages to bob become. */
function framesOf(envelopes: readonly Envelope[]): MemberFrame[] {
  const frames: MemberFrame[] = [];
  const connection = {
    member: BOB,
    status: { incarnation: HOME },
    raftFrame: (_self: MemberId, _home: unknown, some: readonly Envelope[]) => {
      return { type: "raft", binding: new Uint8Array(32), messages: some.map(({ message }) => message) };
    },
    link: { heldBytes: 0 },
    pace: () => {},
    send: (frame: MemberFrame) => frames.push(frame),
  };
  const connections = { get: () => connection } as unknown as MemberConnections;
  const from = { self: ADA, incarnation: HOME, groupId: peer("group"), connections, sharedLinks: sharedLinks() };
  sendRaft({ ...from, timing: { electionTimeoutMs: 1_000 }, groupCount: () => 1, isResting: () => false }, envelopes);
  return frames;
}

function append(first: number, count: number, bytes: number): Envelope {
  const entries: Entry[] = Array.from({ length: count }, (_, i) => {
    return { index: first + i, term: 3, kind: 2, data: new Uint8Array(bytes) };
  });
  const prev = { index: first - 1, term: 3 };
  return { from: ADA, to: BOB, message: { type: "append", term: 3, prev, entries, commit: 1, round: 1 } };
}

const sizeOf = (frame: MemberFrame): number => encodeFrame(frame).payload.length;

test("appends that fill a follower's window are split into several frames, in order", () => {
  const steps = Array.from({ length: LIMITS.inflightBytesMax / 65_536 }, (_, i) => append(1 + 16 * i, 16, 4_096));
  const frames = framesOf(steps);
  ok(frames.length > 1 && frames.length < steps.length);
  for (const frame of frames) ok(sizeOf(frame) <= LIMITS.groupFrameBytesMax);
  deepEqual(
    frames.flatMap((frame) => (frame.type === "raft" ? frame.messages : [])),
    steps.map(({ message }) => message),
  );
});

test("the largest append fits, and so do many messages without entries", () => {
  const largest = { ...append(1, 1, LIMITS.entryDataBytesMax) };
  const full = append(1, LIMITS.appendEntriesMax - 1, Math.floor(LIMITS.appendBytesMax / LIMITS.appendEntriesMax));
  ok(full.message.type === "append" && largest.message.type === "append");
  const both = {
    ...full,
    message: { ...full.message, entries: [...full.message.entries, ...largest.message.entries] },
  };
  const small = Array.from({ length: 2 * LIMITS.raftMessagesMax }, (_, i) => append(i + 1, 0, 0));
  const frames = framesOf([...small, both]);
  deepEqual(frames.length, 3);
  for (const frame of frames) ok(sizeOf(frame) <= LIMITS.groupFrameBytesMax);
});
