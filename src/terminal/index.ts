/**
 * What a command reads, prints and exits with. The backup engine reports through it too, because its failures and
 * progress are the command's.
 *
 * It does not load the library, so that a command starts quickly.
 */
export { CliFailure, databaseFailure, failureOf, wrongUsage } from "./cli-failure.ts";
export { EXIT } from "./exit-codes.ts";
export {
  hasPipedInput,
  isPipe,
  isStandardInput,
  isStandardOutput,
  openToWrite,
  readPipe,
  utf8Text,
} from "./pipes.ts";
export { withProgress } from "./progress.ts";
export type { RunningCommand } from "./running-command.ts";
export { jsonText, Output, oneLine, plainText, type TextWriter } from "./text/output.ts";
export { shellOptions, shellQuoted, shellWord } from "./text/shell-quoting.ts";
