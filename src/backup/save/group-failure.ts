/** Adds the group and the fix to the error of a group that stops `mosaik backup --all`. */
import { CliFailure, EXIT, failureOf, shellWord } from "../../terminal/index.ts";
import type { BackupSource } from "./source.ts";

/** Other errors come from the node or the connection, so leaving out a group would not help. */
const GROUP_CODES = new Set(["snapshot-refused", "machine-failed", "group-offline", "storage-failed", "timeout"]);

type GroupSource = Pick<BackupSource, "controlOutbox" | "read">;

function exceptOption(group: string): string {
  return `\`--except ${shellWord(group) ?? "GROUP"}\``;
}

/** A group that cannot be saved now, but may recover. Every group is in this state during a restore. */
export class GroupUnavailable extends CliFailure {
  /**
   * The message for a command that retries. It does not advise `--except`, which would leave the group out of all later
   * backups.
   */
  readonly reason: string;

  constructor(group: string, code: string, reason: string) {
    const advice = `If the group is starting or being restored, wait for it. Otherwise, ${exceptOption(group)} saves the other groups`;
    super(EXIT.no, code, `${reason}. ${advice}`);
    this.reason = reason;
  }
}

/**
 * True if a step failed because the application has closed the group. A node that is shutting down fails in other ways.
 */
export function isGroupClosed(error: unknown): boolean {
  return failureOf(error).code === "no-group";
}

export function ignoreClosed(error: unknown): undefined {
  if (!isGroupClosed(error)) throw error;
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
  const isPermanent = message.includes("does not support");
  const fix = isPermanent ? "add `snapshot` and `restore` to it" : "see `mosaik status`";
  const reason = `cannot back up group \`${group}\`: ${message.includes(fix) ? message : `${message}: ${fix}`}`;
  if (!isPermanent) throw new GroupUnavailable(group, code, reason);
  throw new CliFailure(EXIT.no, code, `${reason}. To save the other groups, pass ${exceptOption(group)}`);
}
