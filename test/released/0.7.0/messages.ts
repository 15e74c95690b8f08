// One sample of each message that 0.7.0 added or extended. `uploads.ts` has the steps of a large write.
import { UniqueId } from "../../../src/identity/index.ts";
import {
  type BackupRequest,
  decodeQuestion,
  encodeBackupAnswer,
  encodeQuestion,
  parseBackupAnswer,
  TOPIC,
} from "../../../src/inspection/frames.ts";
import { decodeRequest, encodeRequest, type OperatorRequest } from "../../../src/operate/messages.ts";
import { decodeCommand, encodeCommand, SEED_BYTES } from "../../../src/sqlite/sql/command-format.ts";
import { byArea, type Constants, exact, growing } from "../samples.ts";

const COMMAND = exact(
  {
    version: 3,
    seed: new Uint8Array(SEED_BYTES).fill(7),
    timeMs: 1_000,
    maxSteps: 2_000,
    maxBytes: 3_000,
    migration: 0,
    types: false,
    dropsForeignKeys: false,
    bindsFloats: true,
    statements: [{ sql: "SELECT ?, ?", params: [5, 5n] }],
  },
  encodeCommand,
  decodeCommand,
);

function question(fields: Pick<BackupRequest, "step" | "outbox">) {
  const backup = { group: UniqueId.from("orders"), proof: Uint8Array.of(1, 2), ...fields };
  return growing({ id: 300, topic: TOPIC.backup, since: 0, backup }, encodeQuestion, decodeQuestion);
}

export function request(task: OperatorRequest["task"], fields: Partial<OperatorRequest> = {}) {
  return exact(
    { task, group: "", node: undefined, isForced: false, ...fields },
    (value) => Buffer.from(encodeRequest(value)),
    (bytes) => decodeRequest(Buffer.from(bytes).toString()),
  );
}

export const SAMPLES = byArea({
  database: { command: COMMAND },
  backup: {
    describe: question({ step: "describe" }),
    start: question({ step: "start" }),
    next: question({ step: "next" }),
    cancel: question({ step: "cancel" }),
    complete: question({ step: "complete" }),
    "outbox, read": question({ step: "outbox", outbox: { action: "read", id: "nightly" } }),
    "outbox, pause": question({ step: "outbox", outbox: { action: "pause", id: "nightly" } }),
    "outbox, resume": question({ step: "outbox", outbox: { action: "resume", id: "nightly" } }),
    answer: exact(
      { document: { version: 1 }, bytes: Buffer.of(0, 10, 255) },
      ({ document, bytes }) => Buffer.concat(encodeBackupAnswer(document, bytes)),
      (bytes) => parseBackupAnswer([bytes]),
    ),
  },
  operator: {
    "list-groups": request("list-groups"),
    "control-outbox": request("control-outbox", { group: "orders", outbox: { action: "pause", id: "nightly" } }),
    "complete-backup": request("complete-backup", { group: "orders" }),
    "plan-leave": request("plan-leave"),
    leave: request("leave", { timeoutMs: 5_000 }),
  },
});

export const CONSTANTS: Constants = { "inspection topics": TOPIC };
