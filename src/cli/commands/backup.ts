import { type CliCall, defineCommand, EXIT } from "../cli-command.ts";
import { wrongUsage } from "../failure.ts";
import { operateNode } from "../operate-node.ts";
import { DATA_DIR_OPTION } from "../settings.ts";
import { type WrittenBytes, writeAll, writeWholeFile } from "../whole-file.ts";

export const backup = defineCommand({
  name: "backup",
  parameters: "GROUP [FILE]",
  summary: "writes the state of a running group to a file",
  details: `
Run it on a node's host, as the service's user. FILE appears only once it is
complete. Without FILE, the backup goes to standard output.
It also works without a quorum. The backup is not encrypted.`,
  example: "mosaik backup orders orders.backup --data-dir data",
  usesNetwork: false,
  options: DATA_DIR_OPTION,
  async run(call) {
    const { output } = call;
    const [group = "", path] = call.arguments;
    if (path === undefined && output.isJson) {
      throw wrongUsage("`--json` requires a FILE, because otherwise the backup itself goes to standard output");
    }
    if (path === undefined && process.stdout.isTTY)
      throw wrongUsage("cannot write a binary backup to a terminal: pass a FILE, or use a pipe");
    const pieces = operateNode(call, { task: "backup", group });
    const written = path === undefined ? await writeToPipe(call, pieces) : await writeWholeFile(path, pieces);
    if (written === undefined) return EXIT.no;
    const { bytes, result } = written;
    const { position, entriesLeftOut } = result as { readonly position?: unknown; readonly entriesLeftOut?: number };
    const text = `${group} at position ${position}, ${bytes} bytes`;
    if (path === undefined) output.note(text);
    else output.print({ group, position, bytes, file: path, entriesLeftOut }, text);
    if (entriesLeftOut !== undefined) {
      const entries = entriesLeftOut === 1 ? "1 later log entry" : `${entriesLeftOut} later log entries`;
      output.note(`mosaik: the backup leaves out ${entries}, which may hold acknowledged writes.`);
      output.note("To include them, restore the quorum or run `mosaik recover`, then back up again.");
    }
    return EXIT.done;
  },
});

/** @returns undefined if the pipe was closed early, which leaves the backup incomplete */
async function writeToPipe(
  { signals, output }: Pick<CliCall, "signals" | "output">,
  pieces: AsyncGenerator<Uint8Array, unknown, void>,
): Promise<WrittenBytes<unknown> | undefined> {
  const write = (bytes: Uint8Array): Promise<void> =>
    new Promise((resolve, reject) => {
      process.stdout.write(bytes, (error) => (error ? reject(error) : resolve()));
    });
  try {
    return await writeAll(pieces, write);
  } catch (error) {
    if (signals.asked.reason !== "SIGPIPE" && (error as NodeJS.ErrnoException).code !== "EPIPE") throw error;
    output.note("mosaik: the pipe was closed before the backup was complete");
    return undefined;
  }
}
