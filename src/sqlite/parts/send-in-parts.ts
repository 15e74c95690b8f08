/**
 * Sends a command that is too large for one log entry. Only its last step has an effect, so only that step can have an
 * unknown outcome.
 */
import { type Env, LIMITS, MosaikError } from "../../env/index.ts";
import type { Group } from "../../groups/index.ts";
import type { OpenCall } from "../open-calls.ts";
import { versionOf } from "../sql/command-format.ts";
import { encodePartStep, FIRST_VERSION_WITH_PARTS, type PartStep } from "./part-steps.ts";
import { NO_UPLOAD } from "./uploads.ts";

/** Leaves space for the step of the writer lock that may carry the command. */
const WHOLE_BYTES_MAX = LIMITS.commandBytesMax - 64;
const PART_BYTES = 256 * 1_024;
/** The renewals of the writer lock queue behind the parts in flight. */
const IN_FLIGHT_BYTES = 4 * PART_BYTES;
const RETRY_MS = 100;

export interface PartSender {
  readonly env: Pick<Env, "after">;
  readonly group: Group;
  readonly call: OpenCall;
}

export function needsParts(command: Uint8Array): boolean {
  return command.length > WHOLE_BYTES_MAX && versionOf(command) >= FIRST_VERSION_WITH_PARTS;
}

export function lacksUpload(error: unknown): boolean {
  return MosaikError.is(error, "command-rejected") && error.details.reason === NO_UPLOAD;
}

/**
 * Starts over until the call ends, if the group has dropped the parts.
 *
 * @param send - sends the last step like any write
 */
export async function sendInParts<T>(
  sender: PartSender,
  command: Uint8Array,
  send: (bytes: Uint8Array) => Promise<T>,
): Promise<T> {
  const { env, group, call } = sender;
  try {
    for (;;) {
      try {
        if (await upload(sender, command)) return await send(encodePartStep(command, { kind: "run" }));
      } catch (cause) {
        if (!lacksUpload(cause)) throw cause;
      }
      await call.wait(new Promise<void>((resolve) => env.after(RETRY_MS, resolve)), sendingParts);
    }
  } catch (cause) {
    // If this is lost too, the parts expire.
    group.execute(encodePartStep(command, { kind: "drop" }) as never).catch(() => undefined);
    throw cause;
  }
}

/** @returns false if a part may be missing */
async function upload({ group, call }: PartSender, command: Uint8Array): Promise<boolean> {
  const execute = async (step: PartStep): Promise<boolean> => {
    try {
      await group.execute(encodePartStep(command, step) as never, call.requireTimeLeft(sendingParts));
      return true;
    } catch (cause) {
      if (MosaikError.is(cause, "result-unavailable")) return true;
      if (MosaikError.is(cause) && (cause.outcome === "unknown" || cause.code === "command-rejected")) return false;
      throw cause;
    }
  };
  if (!(await execute({ kind: "start", offset: command.length }))) return false;
  for (let from = 0; from < command.length; from += IN_FLIGHT_BYTES) {
    const sent: Promise<boolean>[] = [];
    for (let offset = from; offset < Math.min(from + IN_FLIGHT_BYTES, command.length); offset += PART_BYTES)
      sent.push(execute({ kind: "part", offset, data: command.subarray(offset, offset + PART_BYTES) }));
    if ((await Promise.all(sent)).includes(false)) return false;
  }
  return true;
}

function sendingParts(): string {
  return "this large write was still being sent, so nothing was written";
}
