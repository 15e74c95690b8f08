// One sample of each message that 0.12.0 added or extended.
import { decodeFrame, encodeFrame, FRAME, type MemberFrame } from "../../../src/groups/peers/frames.ts";
import { GROUP_FEATURE } from "../../../src/groups/peers/shared-heartbeat-links.ts";
import { hash, type PeerId } from "../../../src/identity/index.ts";
import type { IncarnationId } from "../../../src/storage/index.ts";
import { request } from "../0.7.0/messages.ts";
import { byArea, type Constants, framed, mapValues } from "../samples.ts";

const CALL = { incarnation: hash("incarnation") as IncarnationId, term: 7, number: 300 };
const GROUP_FRAMES: Readonly<Record<string, MemberFrame>> = {
  "roll-call": { type: "roll-call", ...CALL, data: Uint8Array.of(1, 2) },
  "roll-call-reply": { type: "roll-call-reply", ...CALL, peer: hash("bob") as PeerId, data: Uint8Array.of(3) },
};

export const SAMPLES = byArea({
  group: mapValues(GROUP_FRAMES, (frame) => framed(frame, encodeFrame, decodeFrame)),
  operator: { "backup, continuous": request("backup", { group: "orders", intervalMs: 60_000 }) },
});

export const CONSTANTS: Constants = { "group features": GROUP_FEATURE, "group frames": FRAME };
