import { orAborted } from "../../env/index.ts";
import { followLinks, type WrittenBytes, writeAll, writeWholeFile } from "../atomic-file.ts";
import { type CliCall, defineCommand, EXIT } from "../cli-command.ts";
import { CliFailure, wrongUsage } from "../cli-failure.ts";
import { isPipe, isStandardOutput, openToWrite } from "../pipes.ts";
import { withProgress } from "../progress.ts";
import { operateNode } from "../send-admin-task.ts";
import { OPERATOR_OPTIONS } from "../settings.ts";
import { isBrokenPipe } from "../signals.ts";

export const backup = defineCommand({
  name: "backup",
  parameters: "GROUP [FILE]",
  summary: "writes the state of a running group to a file",
  details: `
Run it on a node's host, as the service's user. FILE appears only once it is
complete. It may also be a pipe. Without FILE, or with \`-\`, the backup goes to
standard output.
It also works without a quorum. The backup is not encrypted.
The backup of a database is an ordinary SQLite file.`,
  example: "mosaik backup orders orders.backup --data-dir data",
  usesNetwork: false,
  options: OPERATOR_OPTIONS,
  async run(call) {
    const { output } = call;
    const [group = "", path = "-"] = call.arguments;
    const isToOutput = isStandardOutput(path);
    if (isToOutput && output.isJson) {
      throw wrongUsage("`--json` requires a FILE, because otherwise the backup itself goes to standard output");
    }
    if (isToOutput && process.stdout.isTTY)
      throw wrongUsage("cannot write a binary backup to a terminal: pass a FILE, or use a pipe");
    const pieces = withProgress(output, "backing up", operateNode(call, { task: "backup", group }));
    const written = isPipe(path)
      ? await writeToPipe(call, path, pieces)
      : await writeWholeFile(await followLinks(path), (write) => writeAll(pieces, write));
    if (written === undefined) return EXIT.no;
    const { bytes, result } = written;
    const { position, entriesLeftOut } = result as { readonly position?: unknown; readonly entriesLeftOut?: number };
    const text = `${group} at position ${position}, ${bytes} bytes`;
    if (isToOutput) output.note(text);
    else output.print({ group, position, bytes, file: path, entriesLeftOut }, text);
    if (entriesLeftOut === 0) {
      output.note("mosaik: the backup may lack acknowledged writes, because the leader did not confirm it in time.");
      output.note("Back up again, or on a different node.");
    } else if (entriesLeftOut !== undefined) {
      const entries = entriesLeftOut === 1 ? "1 later log entry" : `${entriesLeftOut} later log entries`;
      output.note(`mosaik: the backup leaves out ${entries}, which may hold acknowledged writes.`);
      output.note("To include them, back up again. If the quorum is lost, first restore it or run `mosaik recover`.");
      output.note("If a command blocks the database, see the problem `database-behind`.");
    }
    return EXIT.done;
  },
});

/** @returns undefined if the pipe was closed early, which leaves the backup incomplete */
async function writeToPipe(
  { signals, output }: Pick<CliCall, "signals" | "output">,
  path: string,
  pieces: AsyncGenerator<Uint8Array, unknown, void>,
): Promise<WrittenBytes<unknown> | undefined> {
  try {
    const pipe = await openToWrite(path, signals.asked);
    const write = (bytes: Uint8Array): Promise<void> =>
      new Promise((resolve, reject) => {
        pipe.write(bytes, (error) => (error ? reject(error) : resolve()));
      });
    return await writeAll(pieces, (bytes) => orAborted(write(bytes), signals.asked));
  } catch (error) {
    const { code, syscall, message } = error as NodeJS.ErrnoException;
    if (signals.asked.reason !== "SIGPIPE" && !isBrokenPipe(code))
      throw syscall === undefined ? error : new CliFailure(EXIT.no, "not-written", `cannot write the file: ${message}`);
    output.note("mosaik: the pipe was closed before the backup was complete");
    return undefined;
  }
}
