// One sample of each message that 0.6.0 added or extended.
import { decodeFrame, encodeFrame } from "../../../src/groups/peers/frames.ts";
import { decodeLockStep, encodeLockStep, type LockStep } from "../../../src/sqlite/lock/lock-steps.ts";
import { LEASE_MS, LOCKED } from "../../../src/sqlite/lock/writer-lock.ts";
import { CALLER_BYTES, decodeCommand, encodeCommand, SEED_BYTES } from "../../../src/sqlite/sql/command-format.ts";
import { OUTBOX_MIGRATION } from "../../../src/sqlite/sql/outbox-table.ts";
import { decodeSequences, encodeSequences, TOPIC_FRAME } from "../../../src/topics/messages.ts";
import { status } from "../0.5.0/messages.ts";
import { byArea, type Constants, exact, framed, growing, mapValues } from "../samples.ts";

const STATUSES = {
  "status, with an ordinal": status({ ordinal: 300 }),
  "status, holding writes": status({ ordinal: "none", holdsWrites: true }),
  "status, with a lost store": status({ ordinal: 0, hasLostStore: true }),
};

const COMMAND = exact(
  {
    version: 2,
    seed: new Uint8Array(SEED_BYTES).fill(7),
    timeMs: 1_000,
    maxSteps: 2_000,
    maxBytes: 3_000,
    spaceBytes: 4_000,
    migration: 0,
    types: true,
    dropsForeignKeys: true,
    protectsChildren: true,
    statements: [{ sql: "SELECT ?", params: ["tea"], seen: "digest" }],
  },
  encodeCommand,
  decodeCommand,
);

const lockStep = (kind: LockStep["kind"], ...command: number[]) =>
  exact(
    { kind, id: 2 ** 48 + 5, command: Uint8Array.from(command) },
    (step) => encodeLockStep(new Uint8Array(CALLER_BYTES).fill(7), step),
    decodeLockStep,
  );

export const SAMPLES = byArea({
  group: mapValues(STATUSES, (frame) => framed(frame, encodeFrame, decodeFrame)),
  topics: {
    sequences: growing(
      [1, 301].map((id) => ({ id, sequence: 2 * id })),
      encodeSequences,
      decodeSequences,
    ),
  },
  database: { command: COMMAND },
  "writer lock": {
    acquire: lockStep("acquire"),
    renew: lockStep("renew"),
    release: lockStep("release"),
    commit: lockStep("commit", 1, 2),
    resend: lockStep("resend", 1, 2),
    leave: lockStep("leave"),
  },
});

export const CONSTANTS: Constants = {
  "topic frames": TOPIC_FRAME,
  "writer lock": { leaseMs: LEASE_MS, rejection: LOCKED },
  outbox: { migration: OUTBOX_MIGRATION },
};
