/**
 * Tells which release a peer runs. Peers do not report that, so it follows from what their frames lack. See
 * `docs/internals/compatibility.md`.
 */
import { FORMAT_OF_0_1_0 } from "../log/version-agreement.ts";
import type { MemberConnection } from "./member-connection.ts";
import type { MemberStatus } from "./member-status-codec.ts";

/** A peer that is not connected, or has not reported its log format yet, counts as newer. */
export function isVersion010(connection: MemberConnection | undefined): boolean {
  return connection?.machine !== undefined && connection.machine.format <= FORMAT_OF_0_1_0;
}

export function isBeforeVersion040({ isClosing }: MemberStatus): boolean {
  return isClosing === undefined;
}

export function isBeforeVersion050({ precedence }: MemberStatus): boolean {
  return precedence === undefined;
}
