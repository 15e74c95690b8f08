// Reads and validates tickets for `mosaik ticket` and `mosaik doctor`.

import { randomBytes } from "node:crypto";
import { orAborted, realEnv, silentLogger, withTimeout } from "../../env/index.ts";
import { problemWithTokenText } from "../../identity/index.ts";
import type { PeerId, Ticket, TicketValidator } from "../../index.ts";
import { HOW_TO_SHOW, readGiven, ticketSources } from "../../settings/index.ts";
import { CliFailure, EXIT, wrongUsage } from "../../terminal/index.ts";
import type { Settings } from "../settings.ts";

const PEER_ID = /^[0-9a-f]{64}$/;
const TOKEN_BYTES_MAX = 64 * 1_024;
/** A program before the pipe may have to start, and to ask an issuer. */
const INPUT_MS = 60_000;
/** The end of the year 9999. */
const TIME_MS_MAX = 253_402_300_799_000;

type JsonObject = Readonly<Record<string, unknown>>;

/** The content of a ticket. Nothing in it is checked. */
export interface TicketContent {
  readonly kind: "token" | "certificate";
  /** The peer that it names. */
  readonly peer: string | null;
  readonly endMs: number | null;
  readonly header?: JsonObject;
  readonly claims?: JsonObject;
}

export interface HeldTickets {
  /** The peer that shows them. */
  readonly peer: PeerId;
  readonly contents: readonly TicketContent[];
  readonly tickets: readonly Ticket[];
}

/** @throws `CliFailure` */
export function checkPeerId(name: string, text: string | undefined): PeerId {
  if (text !== undefined && PEER_ID.test(text)) return text as PeerId;
  throw wrongUsage(`${name} must be a full peer id, as in \`network.peerId\`: 64 lower-case hex digits`);
}

/**
 * The tickets configured in the environment, issued for a random peer id.
 *
 * @throws `CliFailure`
 */
export async function ownTickets(settings: Settings): Promise<HeldTickets> {
  const sources = await ticketSources(settings);
  if (sources.length === 0) throw wrongUsage(`pass a token FILE, or ${HOW_TO_SHOW}`);
  const peer = randomBytes(32).toString("hex") as PeerId;
  const tickets = await Promise.all(sources.map((source) => source(peer))).catch(({ message }: Error) => {
    throw new CliFailure(EXIT.no, "no-ticket", message);
  });
  const contents = tickets.map(
    ({ data, expires }): TicketContent =>
      contentOf(Buffer.from(data).toString()) ?? { kind: "certificate", peer, endMs: expires?.getTime() ?? null },
  );
  return { peer, contents, tickets };
}

/**
 * The token in a file, or on stdin.
 *
 * @param shownBy - default: the peer that the token names.
 * @throws `CliFailure`
 */
export async function tokenIn(path: string, shownBy: string | undefined): Promise<HeldTickets> {
  const given = shownBy === undefined ? undefined : checkPeerId("`--peer`", shownBy);
  const bytes = path === "-" ? await readInput() : readGiven({ name: "FILE", text: path });
  const text = bytes.toString().trim();
  const content = bytes.length > TOKEN_BYTES_MAX ? undefined : contentOf(text);
  if (content === undefined) {
    const problem = problemWithTokenText(text);
    throw new CliFailure(
      EXIT.no,
      "no-token",
      `the input is not a JSON Web Token${problem === undefined ? "" : `: it ${problem}`}`,
    );
  }
  const { UniqueId } = await import("../../index.ts");
  // Bypasses `jwtTicket`, which would reject some tokens before the validator can report its reason.
  const ticket = { class: UniqueId.from("mosaik/tickets/jwt/1"), data: Buffer.from(text) };
  const peer = given ?? ((content.peer ?? "0".repeat(64)) as PeerId);
  return { peer, contents: [content], tickets: [ticket] };
}

/**
 * Validates tickets like a node does: each validator must accept one.
 *
 * @throws `CliFailure` with the reason
 */
export async function verdictOn(
  held: HeldTickets,
  validators: readonly TicketValidator[],
  timeoutMs: number,
): Promise<{ readonly by: readonly string[]; readonly untilMs: number | null }> {
  const reason = (): Error => undecided("the issuer does not answer");
  const { bareCredentials, evaluate } = await import("../lazy-ticket-exports.ts");
  const env = realEnv();
  const validate = async () => {
    const prepared = Promise.all(validators.map((one) => one.prepare?.()));
    await prepared.catch(({ message }: Error) => Promise.reject(undecided(message)));
    const context = { clock: env.clock, logger: silentLogger };
    return evaluate({ ticket: validators }, bareCredentials(held.peer, held.tickets), context);
  };
  // The timer also keeps the process alive, which a validator's requests do not.
  const verdict = await withTimeout(env, { timeoutMs, reason }, (signal) => orAborted(validate(), signal));
  if (verdict.type === "undecided") throw undecided(verdict.reason);
  if (verdict.type === "refused") throw new CliFailure(EXIT.no, "refused", `the peer is rejected: ${verdict.reason}`);
  return { by: verdict.by, untilMs: Number.isFinite(verdict.untilMs) ? verdict.untilMs : null };
}

function undecided(reason: string): CliFailure {
  return new CliFailure(EXIT.unreachable, "undecided", `cannot validate the ticket: ${reason}`);
}

/**
 * Undefined if the text is not a token. Also decodes unsigned and non-expiring tokens, so that users can see what is
 * wrong.
 */
function contentOf(text: string): TicketContent | undefined {
  if (!/^[\w-]+\.[\w-]+\.[\w-]*$/.test(text)) return undefined;
  const [header, claims] = text.split(".", 2).map(objectIn);
  if (header === undefined || claims === undefined) return undefined;
  const { sub, aud, exp } = claims;
  const audiences = [aud].flat().map((one) => (typeof one === "string" ? /^mosaik:(.*)$/.exec(one)?.[1] : undefined));
  const peer = [...audiences, sub].find((one): one is string => typeof one === "string" && PEER_ID.test(one));
  const endMs = typeof exp === "number" ? Math.max(0, Math.min(exp * 1_000, TIME_MS_MAX)) : null;
  return { kind: "token", peer: peer ?? null, endMs, header, claims };
}

function objectIn(part: string): JsonObject | undefined {
  try {
    const value: unknown = JSON.parse(Buffer.from(part, "base64url").toString());
    return typeof value === "object" && value !== null && !Array.isArray(value) ? (value as JsonObject) : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Stops reading once it has more than any token.
 *
 * @throws `CliFailure`
 */
async function readInput(): Promise<Buffer> {
  const timer = setTimeout(() => process.stdin.destroy(wrongUsage("timed out waiting for a token on stdin")), INPUT_MS);
  let bytes = Buffer.alloc(0);
  try {
    for await (const chunk of process.stdin) {
      bytes = Buffer.concat([bytes, chunk]);
      if (bytes.length > TOKEN_BYTES_MAX) break;
    }
  } finally {
    clearTimeout(timer);
  }
  return bytes;
}
