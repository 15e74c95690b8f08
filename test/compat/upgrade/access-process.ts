import { pathToFileURL } from "node:url";
import type * as Mosaik from "../../../src/index.ts";
import type * as Tickets from "../../../src/tickets/index.ts";

/** The tickets of a node in a trial of access. */
export interface AccessSettings {
  /** The file of `mosaik/tickets` in the next build. Version 0.1.0 has none. */
  readonly module: string;
  /** The id that a former build had in its last run. Version 0.1.0 neither passes its id to a ticket function nor renews tickets. */
  readonly knownId?: string;
}

const KEY = Buffer.from("the key of the issuer in a trial of access");
/** Short enough that each node renews several times under load. */
const LIFE_MS = 6_000;
const LONG_LIFE_MS = 3_600_000;

export async function accessOf({
  module,
  knownId,
}: AccessSettings): Promise<Pick<Mosaik.NetworkOptions, "tickets" | "require">> {
  const { issueJwt, jwtValidator }: typeof Tickets = await import(pathToFileURL(module).href);
  const issue = (peer: Mosaik.PeerId, expiresInMs: number): Mosaik.Ticket => issueJwt({ key: KEY, peer, expiresInMs });
  return {
    tickets: knownId === undefined ? (self) => issue(self, LIFE_MS) : issue(knownId as Mosaik.PeerId, LONG_LIFE_MS),
    require: { ticket: jwtValidator({ keys: KEY }) },
  };
}
