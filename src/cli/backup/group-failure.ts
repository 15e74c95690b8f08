/** Adds the group and the fix to the error of a group that stops `mosaik backup --all`. */
import { EXIT } from "../cli-command.ts";
import { CliFailure, failureOf } from "../cli-failure.ts";
import { shellWord } from "../shell-quoting.ts";
import type { BackupSource } from "./source.ts";

/** Other errors come from the node or the connection, so leaving out a group would not help. */
const GROUP_CODES = new Set(["snapshot-refused", "machine-failed", "group-offline", "storage-failed", "timeout"]);

type GroupSource = Pick<BackupSource, "controlOutbox" | "read">;

export function exceptAdvice(group: string): string {
  return `To save the other groups, pass \`--except ${shellWord(group) ?? "GROUP"}\``;
}

export function withGroupFailures(source: GroupSource): GroupSource {
  return {
    controlOutbox: (group, request) => source.controlOutbox(group, request).catch((error) => throwFor(group, error)),
    async *read(group) {
      try {
        return yield* source.read(group);
      } catch (error) {
        return throwFor(group, error);
      }
    },
  };
}

function throwFor(group: string, error: unknown): never {
  const { code, message } = failureOf(error);
  if (!GROUP_CODES.has(code)) throw error;
  // A node sends only the code and the message of an error.
  const fix = message.includes("does not support") ? "add `snapshot` and `restore` to it" : "see `mosaik status`";
  const reason = message.includes(fix) ? message : `${message}: ${fix}`;
  throw new CliFailure(EXIT.no, code, `cannot back up group \`${group}\`: ${reason}. ${exceptAdvice(group)}`);
}
