import { editsBetween } from "../env/index.ts";
import type { Variables } from "./variables.ts";

const CLAIMS = ["ISSUER", "SUBJECT", "AUDIENCE", "CLAIMS"];
const RULE = ["ROOTS_FILE", "NAMES", "KEYS_FILE", ...CLAIMS];

/** The variables that a node or a command reads. */
export const VARIABLE_NAMES: readonly string[] = [
  ..."NETWORK BOOTSTRAP LISTEN ADVERTISE RELAY ZONE TAGS LOG DATA_DIR STORAGE EXPECT FORMATION WORKERS".split(" "),
  "ACCEPT_HISTORY",
  ..."SECRET SECRET_FILE SECRETS_FILE".split(" ").flatMap((name) => [name, `GROUP_${name}`]),
  ..."CERTIFICATE_FILE CERTIFICATE_KEY_FILE KUBERNETES_TICKET ISSUER_KEY_FILE TICKET_PROGRAM".split(" "),
  ...CLAIMS.map((name) => `TICKET_${name}`),
  ...RULE.flatMap((name) => [`REQUIRE_${name}`, `GROUP_REQUIRE_${name}`]),
  ..."HTTP SQL SQL_READ METRICS".split(" ").flatMap((name) => [`${name}_TOKEN`, `${name}_TOKEN_FILE`]),
  ..."ACCESS_KEY_ID SECRET_ACCESS_KEY SESSION_TOKEN CREDENTIALS_PROGRAM REGION ENDPOINT_URL VIRTUAL_HOST"
    .split(" ")
    .map((name) => `S3_${name}`),
].map((name) => `MOSAIK_${name}`);

const BOM = "\ufeff";
/** An application's own variant of a variable, such as MOSAIK_SECRET_2 or MOSAIK_LISTEN_A. */
const NUMBERED = /(\d|_[A-Z])$/;

/**
 * Finds a variable whose name is at most one letter away from one of ours, because ignoring it could turn off the
 * disk or an access rule. Other names pass, because Kubernetes sets some that start with `MOSAIK_`.
 *
 * @returns the text of the error
 */
export function misspellingIn(variables: Variables): string | undefined {
  for (const [name, value] of Object.entries(variables)) {
    if (value === undefined || VARIABLE_NAMES.includes(name) || NUMBERED.test(name)) continue;
    const meant = name === `${BOM}NODE_ENV` ? "NODE_ENV" : nearestVariable(name);
    // Windows ignores the case of names.
    if (meant === undefined || (name.toUpperCase() === meant && variables[meant] === value)) continue;
    if (!name.startsWith(BOM)) return `unknown variable \`${name}\`: rename it to ${meant}, or remove it`;
    const fix = "save the environment file as UTF-8 without a BOM";
    return `${name.slice(1)} has a byte order mark (BOM) in front of its name: ${fix}`;
  }
  return undefined;
}

function nearestVariable(name: string): string | undefined {
  const given = lettersOf(name);
  const isNear = (known: string): boolean =>
    Math.abs(known.length - given.length) <= 1 && editsBetween(given, known) <= 1;
  const near = VARIABLE_NAMES.filter((known) => isNear(lettersOf(known)));
  return near.find((known) => lettersOf(known) === given) ?? near[0];
}

function lettersOf(name: string): string {
  return name.toUpperCase().replaceAll(/[^A-Z\d]/g, "");
}
