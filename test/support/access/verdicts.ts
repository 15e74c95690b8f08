// What tests need to ask a validator without a network.
import { equal, match, ok } from "node:assert/strict";
import { type Peer, TicketObjection } from "../../../src/discovery/index.ts";
import { MosaikError } from "../../../src/env/index.ts";
import { hashBytes, Identity } from "../../../src/identity/index.ts";

/** The validators of `mosaik/tickets` look at a peer's id alone. */
export function peerNamed(name: string): Peer {
  return { id: Identity.fromSeed(hashBytes(name)).peerId } as Peer;
}

export const PEER = peerNamed("ada");
export const OTHER_PEER = peerNamed("bob");

/** For `throws` and `rejects`. */
export function isRefusal(reason: RegExp): (cause: unknown) => true {
  return (cause) => isObjection(cause, reason, false);
}

export function isUndecided(reason: RegExp): (cause: unknown) => true {
  return (cause) => isObjection(cause, reason, true);
}

export function isBadOption(message: RegExp): (cause: unknown) => true {
  return (cause) => {
    ok(MosaikError.is(cause, "bad-option"), `${cause}`);
    match(cause.message, message);
    return true;
  };
}

function isObjection(cause: unknown, reason: RegExp, isUndecided: boolean): true {
  ok(TicketObjection.is(cause), `${cause}`);
  match(cause.message, reason);
  equal(cause.isUndecided, isUndecided);
  return true;
}
