import { badOption } from "../errors.ts";
import { LIMITS } from "../limits.ts";
import { kindOf, parseNumber } from "./checks.ts";

/** Returns what `expect` must be, for error messages. */
export function expectRule(): string {
  return `an integer from 1 to ${LIMITS.expectMax} (the number of members needed to form the group; more can join later)`;
}

/**
 * Checks the `expect` of a node or a group.
 *
 * @throws `bad-option`
 */
export function checkExpect(given: unknown): number | undefined {
  if (given === undefined) return undefined;
  const expect = parseNumber(given);
  if (typeof expect === "number" && Number.isInteger(expect) && expect >= 1 && expect <= LIMITS.expectMax)
    return expect;
  const reason = Number.isNaN(expect) ? "; check for `Number(...)` of an unset variable" : "";
  throw badOption("expect", `must be ${expectRule()}, got ${kindOf(expect)}${reason}`);
}
