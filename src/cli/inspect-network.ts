import type { Logger } from "../index.ts";
import type { OpenSurvey } from "../inspection/index.ts";
import { HOW_TO_SHOW, tagsOf, ticketSources } from "../settings/index.ts";
import type { Output } from "../terminal/index.ts";
import type { CliCall } from "./cli-command.ts";
import { searchNodes } from "./search-nodes.ts";

export interface CommandSurvey extends OpenSurvey {
  /** The advice for a command that a node does not admit. */
  readonly adviceIfRefused: string;
}

/**
 * Creates an inspection client with the configured secret and tickets. The caller closes it.
 *
 * @param graceMs - the timeout for the remaining nodes once one has answered, unless `--timeout` is given
 * @throws `CliFailure`; `bad-option` if there is no ticket to be had
 */
export async function inspectNetwork(
  { settings, output }: Pick<CliCall, "settings" | "output">,
  graceMs: number,
  { hasTickets = true } = {},
): Promise<CommandSurvey> {
  const network = settings.requireNetwork();
  const addresses = settings.requireBootstrap();
  const { secret, timeoutMs, hasTimeout: isPatient } = settings;
  const sources = hasTickets ? await ticketSources(settings) : [];
  const tags = tagsOf(settings);
  const { openSurvey } = await import("../inspection/index.ts");
  const search = await searchNodes({ settings, output });
  const logger = ticketLogger(output);
  const survey = openSurvey({ network, secret, addresses, search, graceMs, timeoutMs, isPatient, logger });
  try {
    if (sources.length + tags.length > 0) await survey.present(sources, tags);
  } catch (error) {
    await survey.close();
    throw error;
  }
  return { ...survey, adviceIfRefused: adviceIfRefused(sources.length > 0) };
}

/** A node does not send its reason to an unauthenticated peer, so the advice points to its log. */
export function adviceIfRefused(hasTickets: boolean): string {
  const tdx = "This command cannot present a TDX ticket, so require those on groups, streams and services instead";
  if (!hasTickets) return `The network has \`require\`, but this command has no ticket: ${HOW_TO_SHOW}. ${tdx}`;
  return "See the node's log for the reason. Test this command's ticket with `mosaik ticket check`, and set MOSAIK_TAGS to add tags";
}

/** Prints the library's warnings about ticket renewal. The command reports node problems itself. */
function ticketLogger(output: Output): Logger {
  const warn = (fields: object, message: string): void => {
    if (Reflect.get(fields, "problem") === "ticket") output.note(`mosaik: ${message}`);
  };
  return { debug() {}, info() {}, warn, error: warn };
}
