// One sample of each message that 0.11.0 added or extended.
import { idempotencyKeyOfName } from "../../../src/collections/queue/idempotency-key.ts";
import { hash, hashBytes, type UniqueId } from "../../../src/identity/index.ts";
import { decodeSearch, encodeSearch, type SentSearch } from "../../../src/inspection/collection-search.ts";
import { decodeQuestion, encodeQuestion, REFUSAL, TOPIC } from "../../../src/inspection/frames.ts";
import { sqlErrorBodyOf } from "../../../src/operate/index.ts";
import { RECEIPT } from "../../../src/wire/pacer.ts";
import { renewalSamples } from "../0.10.0/renewals.ts";
import { byArea, type Constants, growing, mapValues } from "../samples.ts";

const GROUP = { group: hash("orders") as UniqueId, proof: Uint8Array.from(hashBytes("proof")), isCurrent: true };
const ALL_JOBS = { state: undefined, key: undefined, hashOfName: undefined, hash: undefined, offset: 300, limit: 20 };
const SEARCHES: Readonly<Record<string, SentSearch>> = {
  "by key": { ...ALL_JOBS, key: "größer" },
  "by state and name": { ...ALL_JOBS, state: "failed", hashOfName: "0123456789abcdef0123456789abcdef" },
  "by name or hash": { ...ALL_JOBS, hashOfName: "0123456789abcdef", hash: "fedcba9876543210" },
};

function writeSearch(search: SentSearch): Uint8Array {
  const read = { ...GROUP, collection: "payments", known: undefined, ...encodeSearch(search) };
  return encodeQuestion({ id: 300, topic: TOPIC.jobs, since: 0, read });
}

function readSearch(bytes: Uint8Array): SentSearch | undefined {
  const { read } = decodeQuestion(bytes);
  return read && decodeSearch(read);
}

export const SAMPLES = byArea({
  link: {
    "receipt, with blocked time": growing({ clockMs: 4_000_000_000, blockedMs: 300 }, RECEIPT.encode, RECEIPT.decode),
    "receipt, without blocked time": growing({ clockMs: 300, blockedMs: 0 }, RECEIPT.encode, RECEIPT.decode),
  },
  "renewals of a remote session": renewalSamples({ client: 70_000, notAfterMs: 1_767_225_600_123 }),
  inspection: {
    timers: growing(
      { id: 300, topic: TOPIC.timers, since: 0, timers: { ...GROUP, prefix: "remind/größer", limit: 300 } },
      encodeQuestion,
      decodeQuestion,
    ),
  },
  "search for jobs": mapValues(SEARCHES, (search) => growing(search, writeSearch, readSearch)),
});

export const CONSTANTS: Constants = {
  "inspection topics": TOPIC,
  "inspection refusals": REFUSAL,
  "search for jobs": { "hash of a name": idempotencyKeyOfName("jobs", "payments", "charge/größer") },
  libsql: { "body of a failed response": sqlErrorBodyOf({ message: "no access", code: "SQLITE_AUTH" }) },
};
