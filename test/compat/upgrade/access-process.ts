import { pathToFileURL } from "node:url";
import type * as Mosaik from "../../../src/index.ts";
import type * as Tickets from "../../../src/tickets/index.ts";

const KEY = Buffer.from("the key of the issuer in a trial of access");
/** Short enough that each node renews several times under load. */
const LIFE_MS = 6_000;

/** @param module - the file of `mosaik/tickets` */
export async function accessOf(module: string): Promise<Pick<Mosaik.NetworkOptions, "tickets" | "require">> {
  const { issueJwt, jwtValidator }: typeof Tickets = await import(pathToFileURL(module).href);
  return {
    tickets: (peer) => issueJwt({ key: KEY, peer, expiresInMs: LIFE_MS }),
    require: { ticket: jwtValidator({ keys: KEY }) },
  };
}
