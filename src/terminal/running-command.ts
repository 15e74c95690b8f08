import type { Output } from "./text/output.ts";

/** What long work needs of the command that runs it. */
export interface RunningCommand {
  readonly output: Output;
  /** The work stops when `asked` aborts. */
  readonly signals: { readonly asked: AbortSignal };
}
