/** The caller's side of `idempotencyKey`. `machine/kept-keys.ts` has the replica's side. */
import { createHash } from "node:crypto";
import { badOption, checkIdempotencyKey, type MosaikError, mosaikError } from "../../env/index.ts";
import { ByteWriter, decodeMessagePackText } from "../../wire/index.ts";
import type { KeptKeys, NotRun } from "../machine/kept-keys.ts";
import { type CommandKey, KEY_ID_LENGTH } from "../machine/key-head.ts";
import type { MachineRuntime } from "../machine/runtime.ts";
import { contentDigest } from "../replica/content-digest.ts";
import type { CommandAnswer } from "../replica/replica.ts";

/** @throws `bad-option`; as `MachineRuntime.writeCommand` for a command that is not plain data */
export function commandKeyOf(runtime: MachineRuntime, command: unknown, idempotencyKey: unknown): CommandKey {
  const text = checkIdempotencyKey(idempotencyKey);
  const idempotency = runtime.emits?.idempotency;
  if (idempotency === undefined) {
    const fix = "add `idempotency: { keepMs: 86_400_000 }` to it, and increase `version` if it is deployed";
    throw badOption("idempotencyKey", `needs a state machine that keeps keys, unlike \`${runtime.name}\`: ${fix}`);
  }
  const id = createHash("sha256").update(text).digest("base64url").slice(0, KEY_ID_LENGTH);
  return { id, digest: digestOf(runtime, command), keepMs: idempotency.keepMs };
}

/** It is taken before the schema runs, so a default such as a random id does not make a repeat look different. */
function digestOf(runtime: MachineRuntime, command: unknown): number {
  try {
    const steps = contentDigest(withBareName(command));
    for (let step = steps.next(); ; step = steps.next()) if (step.done === true) return step.value;
  } catch {
    // Only a schema or a custom codec can turn it into bytes.
    const writer = new ByteWriter();
    writer.valueForm = 2;
    runtime.writeCommand(writer, command);
    return digestOf(runtime, writer.finish());
  }
}

/** `{ open: undefined }` means `"open"`. A digest skips undefined fields, so it would equal `{ close: undefined }`. */
function withBareName(command: unknown): unknown {
  if (typeof command !== "object" || command === null || Symbol.iterator in command) return command;
  const [only, another] = Object.entries(command);
  return only !== undefined && only[1] === undefined && another === undefined ? only[0] : command;
}

/**
 * Only the sender checks this, so the limit never changes what a logged command does.
 *
 * @throws `group-full`
 */
export function checkKeySpace(
  runtime: MachineRuntime,
  keys: KeptKeys | undefined,
  nowMs: number,
  command: unknown,
): void {
  const bytesMax = runtime.emits?.idempotency?.bytesMax;
  if (keys !== undefined && bytesMax !== undefined && keys.bytesAt(nowMs) >= bytesMax)
    throw keysFull(runtime.name, bytesMax, command);
}

function keysFull(name: string, bytesMax: number, command: unknown): MosaikError {
  const text = `the idempotency keys of \`${name}\` have reached ${bytesMax} bytes, so a new one cannot be kept`;
  return mosaikError("group-full", `${text}: raise \`idempotency.maxBytes\`, or wait until some expire`, {
    outcome: "not-applied",
    details: { bytesMax },
    hidden: { rejected: [command] },
  });
}

export function isNotRun(outcome: { readonly type: string }): outcome is NotRun {
  return "first" in outcome;
}

/**
 * The outcome that a repeat gets.
 *
 * @throws `key-reused`, `result-unavailable`
 */
export function outcomeOfRepeat(notRun: Pick<NotRun, "first">, position: number): CommandAnswer {
  if (notRun.first === null) {
    const text = "this `idempotencyKey` was used for a different command: send the same input, or use a new key";
    throw mosaikError("key-reused", text, { outcome: "not-applied" });
  }
  const outcome = firstOutcomeOf(notRun);
  if (outcome !== undefined) return outcome;
  const text = "an earlier call applied the command, but its result was too large to keep, or not plain data";
  throw mosaikError("result-unavailable", text, { outcome: "applied", details: { position } });
}

/** Undefined if the key belongs to a different command, or its result was not kept. */
export function firstOutcomeOf({ first }: Pick<NotRun, "first">): CommandAnswer | undefined {
  if (first === null) return undefined;
  const kept = decodeMessagePackText(first, 3) as [reason: string | null, value?: unknown];
  const [reason, value] = kept;
  if (reason !== null) return { type: "rejected", rejection: { reason, data: value } };
  return kept.length > 1 ? { type: "applied", result: value } : undefined;
}
