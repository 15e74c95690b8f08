import { checkRule, type PeerCount } from "../discovery/index.ts";
import { badOption, checkInteger, parseNumber } from "../env/index.ts";

/** The fields of an `AdmissionRule`. */
export const RULE_FIELDS = ["tags", "maxRttMs", "where", "ticket"] as const;
/** The fields of a `PeerCount`. */
export const COUNT_FIELDS = ["tags", "maxRttMs", "where", "minimumOf"] as const;

/** @throws `bad-option` */
export function checkCount(option: string, given: unknown, otherwise: number, max: number): number {
  return given === undefined ? otherwise : checkInteger(option, parseNumber(given), 1, max);
}

/** @throws `bad-option` */
export function checkPeerCount(count: PeerCount | undefined, otherwise: PeerCount, option = "onlineWhen"): PeerCount {
  if (count === undefined) return otherwise;
  if (typeof count === "number") throw badOption(option, `must be an object: \`{ minimumOf: ${count} }\``);
  const checked = checkRule(option, count, COUNT_FIELDS);
  const { minimumOf } = checked;
  if (minimumOf !== undefined && !(Number.isInteger(minimumOf) && minimumOf >= 0)) {
    throw badOption(`${option}.minimumOf`, "must be a whole number");
  }
  return checked;
}
