// Checks the `accept` option, and matches measurements against it.
import { asList } from "../../discovery/index.ts";
import { badOption, checkFields, kindOf } from "../../env/index.ts";
import type { Measurements } from "../measurements.ts";

export const REGISTERS = ["mrTd", "rtMr0", "rtMr1", "rtMr2", "rtMr3"] as const;
type RegisterName = (typeof REGISTERS)[number];

const PASS = 'so pass its value, or "any" to skip that check';
/** The registers that a rule must name, each with the reason and the fix. */
const REQUIRED: Partial<Record<RegisterName, string>> = {
  mrTd: `it identifies the firmware, ${PASS}`,
  rtMr0:
    'without it the host can run code in the guest, so add its value from `ownMeasurements()` on a trusted host, or "any" to trust every host',
  rtMr1: `it identifies the kernel, ${PASS}`,
  rtMr2: `it identifies the service, ${PASS}`,
};
const HEX_DIGITS = 96;

/** The allowed values of each register, in lower case. A missing register allows any value. */
export type AllowedRegisters = ReadonlyMap<RegisterName, ReadonlySet<string>>;

/** @throws `bad-option` */
export function checkAccept(accept: unknown): readonly AllowedRegisters[] {
  const rules: readonly unknown[] = Array.isArray(accept) ? [...accept] : [accept];
  if (rules.length === 0) throw badOption("accept", "must not be an empty list; pass at least one set of measurements");
  return rules.map((rule, at) => checkRule(Array.isArray(accept) ? `accept[${at}]` : "accept", rule));
}

function checkRule(option: string, rule: unknown): AllowedRegisters {
  if (rule === undefined) {
    const fix = "pass the measurements from `buildImage`. `ownMeasurements()` returns undefined outside a TDX guest";
    throw badOption(option, `is undefined; ${fix}`);
  }
  checkFields(rule, option, REGISTERS, { accept: "pass the value of this field, not the object that contains it" });
  const allowed = new Map<RegisterName, ReadonlySet<string>>();
  for (const register of REGISTERS) {
    const name = `${option}.${register}`;
    const value: unknown = Reflect.get(rule, register);
    if (value === undefined && register in REQUIRED) throw badOption(name, `is missing; ${REQUIRED[register]}`);
    if (value === undefined || value === "any") continue;
    if (Array.isArray(value) && value.length === 0)
      throw badOption(name, 'must not be an empty list; pass at least one value, or "any"');
    const values: readonly unknown[] = value === null ? [value] : asList(value);
    allowed.set(register, new Set(Array.from(values, (one) => checkValue(name, one))));
  }
  return allowed;
}

function checkValue(option: string, given: unknown): string {
  const value = typeof given === "string" ? given.replace(/^0x/i, "") : given;
  const isHex = typeof value === "string" && /^[0-9a-f]+$/i.test(value);
  if (isHex && value.length === HEX_DIGITS) return value.toLowerCase();
  const got = isHex
    ? `${value.length} digits`
    : `${kindOf(value)}${value && typeof value === "string" ? " that is not hex" : ""}`;
  throw badOption(option, `must be ${HEX_DIGITS} hex digits, a list of such values, or "any", got ${got}`);
}

/** Returns the registers that differ from the closest rule. The list is empty if a rule matches. */
export function differingRegisters(
  rules: readonly AllowedRegisters[],
  measurements: Measurements,
): readonly RegisterName[] {
  return rules
    .map((rule) => REGISTERS.filter((register) => rule.get(register)?.has(measurements[register]) === false))
    .reduce((closest, differing) => (differing.length < closest.length ? differing : closest));
}
