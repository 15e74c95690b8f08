import type { OperatorRequest } from "../operate/index.ts";
import { CliFailure, EXIT } from "../terminal/index.ts";
import type { CliCall } from "./cli-command.ts";

/** Tasks whose outcome matters after an error. */
const CHANGES: ReadonlySet<OperatorRequest["task"]> = new Set(["lead", "leave", "recover", "remove", "write-sql"]);

/**
 * As `operateNode`, for tasks whose answer has no bytes.
 *
 * @throws `CliFailure`
 */
export async function operateGroup(
  call: Pick<CliCall, "settings" | "signals">,
  request: OperatorRequest,
): Promise<unknown> {
  return (await operateNode(call, request).next()).value;
}

/**
 * Asks the node that runs in the data directory of the call. Yields the bytes of its answer, and returns the result.
 *
 * @throws `CliFailure`
 */
export async function* operateNode(
  { settings, signals }: Pick<CliCall, "settings" | "signals">,
  request: OperatorRequest,
): AsyncGenerator<Uint8Array, unknown, void> {
  const dataDir = settings.requireDataDir();
  const { askNode, OperatorError } = await import("../operate/index.ts");
  try {
    const timeoutMs = settings.hasTimeout ? settings.timeoutMs : undefined;
    return yield* askNode(dataDir, { ...request, timeoutMs }, signals.asked);
  } catch (error) {
    if (!(error instanceof OperatorError)) throw error;
    const isUnknown = error.outcome === "unknown" && CHANGES.has(request.task);
    const exitCode = error.code === "no-node" ? EXIT.unreachable : isUnknown ? EXIT.unknown : EXIT.no;
    throw new CliFailure(exitCode, error.code, error.message);
  }
}
