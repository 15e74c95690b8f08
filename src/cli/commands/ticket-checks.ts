// Reads tickets and asks validators about them, for `mosaik ticket` and `mosaik doctor`.

import { randomBytes } from "node:crypto";
import { orAborted, realEnv, withTimeout } from "../../env/index.ts";
import type { Peer, PeerId, Ticket, TicketValidator } from "../../index.ts";
import { EXIT } from "../cli-command.ts";
import { CliFailure, wrongUsage } from "../failure.ts";
import type { Settings } from "../settings.ts";
import { HOW_TO_SHOW, readGiven, ticketSources } from "../ticket-settings.ts";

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
  /** The tickets as a validator gets them. */
  shownTo(validator: TicketValidator): readonly Ticket[];
}

/** @throws `CliFailure` */
export function checkPeerId(name: string, text: string | undefined): PeerId {
  if (text !== undefined && PEER_ID.test(text)) return text as PeerId;
  throw wrongUsage(`${name} is the whole id of a peer, as in \`network.peerId\`: 64 lower-case hex digits`);
}

/** The tickets that the variables give a command, for an id that no node has. @throws `CliFailure` */
export async function ownTickets(settings: Settings): Promise<HeldTickets> {
  const sources = await ticketSources(settings);
  if (sources.length === 0) throw wrongUsage(`name the FILE of a token, or ${HOW_TO_SHOW}`);
  const peer = randomBytes(32).toString("hex") as PeerId;
  const tickets = await Promise.all(sources.map((source) => source(peer))).catch(({ message }: Error) => {
    throw new CliFailure(EXIT.no, "no-ticket", message);
  });
  const contents = tickets.map(
    ({ data, expires }): TicketContent =>
      contentOf(Buffer.from(data).toString()) ?? { kind: "certificate", peer, endMs: expires?.getTime() ?? null },
  );
  return { peer, contents, shownTo: (validator) => tickets.filter((one) => one.class === validator.class) };
}

/** The token in a file, or on stdin. @param shownBy - default: the peer that the token names. @throws `CliFailure` */
export async function tokenIn(path: string, shownBy: string | undefined): Promise<HeldTickets> {
  const given = shownBy === undefined ? undefined : checkPeerId("`--peer`", shownBy);
  const bytes = path === "-" ? await readInput() : readGiven({ name: "FILE", text: path });
  const text = bytes.toString().trim();
  const content = bytes.length > TOKEN_BYTES_MAX ? undefined : contentOf(text);
  if (content === undefined) throw new CliFailure(EXIT.no, "no-token", "that is no JSON Web Token");
  const { UniqueId } = await import("../../index.ts");
  // `jwtTicket` would refuse some tokens by itself, and the reason of the validator is wanted.
  const ticket = { class: UniqueId.from("mosaik/tickets/jwt/1"), data: Buffer.from(text) };
  const peer = given ?? ((content.peer ?? "0".repeat(64)) as PeerId);
  return { peer, contents: [content], shownTo: (validator) => (validator.class === ticket.class ? [ticket] : []) };
}

/** Judges tickets as a node does: each validator must accept one. @throws `CliFailure` with the reason */
export async function verdictOn(
  held: HeldTickets,
  validators: readonly TicketValidator[],
  timeoutMs: number,
): Promise<{ readonly by: readonly string[]; readonly untilMs: number | null }> {
  const reason = (): Error => undecided("the issuer does not answer");
  // The timer also keeps the process alive, which the requests of a validator do not.
  const accepted = await withTimeout(realEnv(), { timeoutMs, reason }, (signal) =>
    orAborted(Promise.all(validators.map((one) => acceptedBy(one, held))), signal),
  );
  const untilMs = Math.min(...accepted.map(({ endMs }) => endMs));
  return { by: accepted.map(({ by }) => by), untilMs: Number.isFinite(untilMs) ? untilMs : null };
}

async function acceptedBy(validator: TicketValidator, held: HeldTickets): Promise<{ by: string; endMs: number }> {
  await validator.prepare?.().catch(({ message }: Error) => Promise.reject(undecided(message)));
  let failure = refused("it shows no ticket of the required kind");
  for (const ticket of held.shownTo(validator)) {
    try {
      // The validators of `mosaik/tickets` look at the id of a peer alone.
      const end = await validator.validate(ticket, { id: held.peer } as Peer);
      return { by: validator.describe?.(ticket) ?? "a ticket", endMs: end?.getTime() ?? Number.POSITIVE_INFINITY };
    } catch (error) {
      const { message, isUndecided } = error as Error & { readonly isUndecided?: boolean };
      failure = isUndecided === true ? undecided(message) : refused(message);
    }
  }
  throw failure;
}

function refused(reason: string): CliFailure {
  return new CliFailure(EXIT.no, "refused", `the peer is refused: ${reason}`);
}

function undecided(reason: string): CliFailure {
  return new CliFailure(EXIT.unreachable, "undecided", `the ticket cannot be judged: ${reason}`);
}

/** Undefined for a text that is no token. Unsigned and endless tokens are read, too: a person wants to see what is wrong with them. */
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

/** Stops reading once it has more than any token. @throws `CliFailure` */
async function readInput(): Promise<Buffer> {
  const timer = setTimeout(() => process.stdin.destroy(wrongUsage("no token came on stdin")), INPUT_MS);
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
