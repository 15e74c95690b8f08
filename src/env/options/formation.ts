import { badOption } from "../errors.ts";
import { kindOf, parseNumber } from "./checks.ts";

/**
 * Whether a member may be one of the initial members of a new, empty group. It joins, votes and leads in any case.
 *
 * - `allowed`: the default.
 * - `never`: it waits until it finds the group, so it cannot cause a split brain, however long a partition lasts.
 * - A number is the ordinal of a StatefulSet's pod. It means `allowed` below `expect`, and `never` otherwise. The
 *   lowest ordinals hold the votes.
 */
export type Formation = "allowed" | "never" | number;

/** @throws `bad-option` */
export function checkFormation(given: unknown): Formation | undefined {
  if (given === undefined || given === "allowed" || given === "never") return given;
  const ordinal = parseNumber(given);
  if (Number.isSafeInteger(ordinal) && (ordinal as number) >= 0) return ordinal as number;
  throw badOption("formation", `must be \`allowed\`, \`never\` or a pod's ordinal, such as 0, got ${kindOf(given)}`);
}

export function mayForm(formation: Formation | undefined, expect: number): boolean {
  return typeof formation === "number" ? formation < expect : formation !== "never";
}
