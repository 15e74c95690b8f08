import { commandLineOf, isOn, NodeSettings } from "../../settings/index.ts";
import { wrongUsage } from "../../terminal/index.ts";
import { CREDENTIALS_PROGRAM, type CredentialSource, ProgramCredentials } from "./bucket-credentials.ts";
import { findMistake, isSafeName, printable } from "./destination.ts";

const OWN_NAMES = {
  keyId: "MOSAIK_S3_ACCESS_KEY_ID",
  secret: "MOSAIK_S3_SECRET_ACCESS_KEY",
  token: "MOSAIK_S3_SESSION_TOKEN",
  region: "MOSAIK_S3_REGION",
  endpoint: "MOSAIK_S3_ENDPOINT_URL",
} as const;
const VIRTUAL_HOST = "MOSAIK_S3_VIRTUAL_HOST";

/** The variable that each setting comes from. */
export type VariableNames = Readonly<Record<keyof typeof OWN_NAMES, string>>;

export interface BucketSettings {
  readonly label: string;
  /** The bucket's URL, without a trailing slash. */
  readonly url: string;
  /** Empty, or ends with a slash. */
  readonly prefix: string;
  readonly region: string;
  readonly credentials: CredentialSource;
  readonly names: VariableNames;
  readonly warnings: readonly string[];
}

/**
 * Reads `s3://bucket/prefix` and the variables. No message quotes a value, because a misplaced one may be a secret.
 *
 * @throws `CliFailure`, `bad-option`
 */
export function readBucketSettings(text: string, env: NodeJS.ProcessEnv): BucketSettings {
  const [bucket = "", ...path] = text.slice("s3://".length).split("/");
  const folders = path.filter((folder) => folder !== "");
  if (!/^[a-z\d][\w.-]*$/i.test(bucket) || !folders.every(isSafeName) || text.includes("?")) {
    const rule = "a bucket must be written as s3://BUCKET/PREFIX, without credentials, a port, a query or `..`";
    throw wrongUsage(findMistake(text) ?? rule);
  }
  const settings = new NodeSettings(env);
  const program = settings.given(CREDENTIALS_PROGRAM);
  const names = chooseNames(env, program !== undefined);
  const credentials = program === undefined ? readKey(env, names) : new ProgramCredentials(commandLineOf(program));
  const region = readVariable(env, names.region) ?? "us-east-1";
  if (!/^[\w-]+$/.test(region))
    throw wrongUsage(`${names.region} must be the name of a region without quotes, such as eu-west-1`);
  const endpoint = readEndpoint(env, names.endpoint);
  const isVirtualHost = isOn(settings.given(VIRTUAL_HOST));
  return {
    label: `s3://${[bucket, ...folders].join("/")}`,
    url: endpoint === undefined ? amazonUrl(bucket, region) : customUrl(bucket, endpoint, isVirtualHost),
    prefix: folders.map((folder) => `${folder}/`).join(""),
    region,
    credentials,
    names,
    warnings: [...settings.warnings, ...findWarnings(env, names, { region, endpoint })],
  };
}

/** If mosaik has its own credentials, all `AWS_*` variables belong to the application. */
function chooseNames(env: NodeJS.ProcessEnv, hasProgram: boolean): VariableNames {
  const isSet = (name: string): boolean => readVariable(env, name) !== undefined;
  const ownKey = [OWN_NAMES.keyId, OWN_NAMES.secret, OWN_NAMES.token].find(isSet);
  if (hasProgram && ownKey !== undefined) throw wrongUsage(`set only one of ${CREDENTIALS_PROGRAM} and ${ownKey}`);
  if (hasProgram)
    return { ...OWN_NAMES, keyId: CREDENTIALS_PROGRAM, secret: CREDENTIALS_PROGRAM, token: CREDENTIALS_PROGRAM };
  if (ownKey !== undefined || !isSet("AWS_ACCESS_KEY_ID")) return OWN_NAMES;
  return {
    keyId: "AWS_ACCESS_KEY_ID",
    secret: "AWS_SECRET_ACCESS_KEY",
    token: "AWS_SESSION_TOKEN",
    region: isSet(OWN_NAMES.region) ? OWN_NAMES.region : "AWS_REGION",
    endpoint: isSet(OWN_NAMES.endpoint) ? OWN_NAMES.endpoint : "AWS_ENDPOINT_URL",
  };
}

function readKey(env: NodeJS.ProcessEnv, { keyId, secret, token }: VariableNames): CredentialSource {
  const [accessKeyId, secretAccessKey, sessionToken] = [keyId, secret, token].map((name) => readVariable(env, name));
  if (accessKeyId === undefined || secretAccessKey === undefined)
    throw wrongUsage(`a bucket needs ${keyId} and ${secret}, or ${CREDENTIALS_PROGRAM} for a role or a profile`);
  return { get: async () => ({ accessKeyId, secretAccessKey, ...(sessionToken !== undefined && { sessionToken }) }) };
}

function* findWarnings(
  env: NodeJS.ProcessEnv,
  names: VariableNames,
  used: Readonly<Record<"region" | "endpoint", string | undefined>>,
): Generator<string, void, void> {
  // Amazon's tools read these too, but doing so would move existing backups.
  const ignored = { endpoint: "AWS_ENDPOINT_URL_S3", region: "AWS_DEFAULT_REGION" };
  for (const setting of ["endpoint", "region"] as const) {
    if (names[setting] === OWN_NAMES[setting]) continue;
    const value = env[ignored[setting]]?.trim().replace(/\/+$/, "");
    const origin = readVariable(env, names[setting]) === undefined ? "Amazon's default" : names[setting];
    if (value && value !== used[setting])
      yield `${ignored[setting]} is ignored, and differs from ${origin}, which is used: set ${OWN_NAMES[setting]} to the ${setting} for backups`;
  }
  for (const name of [names.keyId, names.secret, names.token])
    if (name !== CREDENTIALS_PROGRAM && /^(["']).*\1$/.test(readVariable(env, name) ?? ""))
      yield `${name} has quotes around its value, which count as part of it; remove them from the environment file`;
  const known = [...Object.values(OWN_NAMES), VIRTUAL_HOST, CREDENTIALS_PROGRAM];
  for (const name of Object.keys(env))
    if (name.startsWith("MOSAIK_S3_") && !known.includes(name))
      yield `${printable(name)} is ignored, because it is none of ${known.join(", ")}`;
}

/** Compose passes an unset variable as an empty one, and a Kubernetes secret often ends with a newline. */
function readVariable(env: NodeJS.ProcessEnv, name: string): string | undefined {
  const value = env[name]?.trim() ?? "";
  if (/[^ -~]/.test(value)) throw wrongUsage(`${name} must be one line of ASCII characters`);
  return value === "" ? undefined : value;
}

function readEndpoint(env: NodeJS.ProcessEnv, name: string): string | undefined {
  const text = readVariable(env, name);
  if (text === undefined) return undefined;
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || !/^https?:$/.test(url.protocol) || url.href !== url.origin + url.pathname)
    throw wrongUsage(`${name} must start with https:// or http://, and have no quotes, credentials or query`);
  return url.href.replace(/\/+$/, "");
}

function amazonUrl(bucket: string, region: string): string {
  const host = `s3.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`;
  // Amazon's wildcard certificate does not cover a name with dots.
  return /^[a-z\d-]+$/.test(bucket) ? `https://${bucket}.${host}` : `https://${host}/${bucket}`;
}

function customUrl(bucket: string, endpoint: string, isVirtualHost: boolean): string {
  if (!isVirtualHost) return `${endpoint}/${bucket}`;
  const url = endpoint.replace("://", `://${bucket}.`);
  if (URL.canParse(url) && bucket === bucket.toLowerCase()) return url;
  throw wrongUsage(`${VIRTUAL_HOST} needs a bucket in lower case, and an endpoint that is not an IP address`);
}
