import { wrongUsage } from "../cli-failure.ts";
import { isSafeName } from "./destination.ts";

export interface BucketSettings {
  readonly label: string;
  /** The bucket's URL, without a trailing slash. */
  readonly url: string;
  /** Empty, or ends with a slash. */
  readonly prefix: string;
  readonly region: string;
  readonly credentials: {
    readonly accessKeyId: string;
    readonly secretAccessKey: string;
    readonly sessionToken?: string;
  };
}

/**
 * Reads `s3://bucket/prefix` and the five `AWS_*` variables. No message quotes a value, because a misplaced one may be a secret.
 *
 * @throws `CliFailure`
 */
export function readBucketSettings(text: string, env: NodeJS.ProcessEnv): BucketSettings {
  const [bucket = "", ...path] = text.slice("s3://".length).split("/");
  const folders = path.filter((folder) => folder !== "");
  if (!/^[a-z\d][\w.-]*$/i.test(bucket) || !folders.every(isSafeName) || text.includes("?"))
    throw wrongUsage("a bucket must be written as s3://BUCKET/PREFIX, without credentials, a port, a query or `..`");
  const accessKeyId = readVariable(env, "AWS_ACCESS_KEY_ID");
  const secretAccessKey = readVariable(env, "AWS_SECRET_ACCESS_KEY");
  if (accessKeyId === undefined || secretAccessKey === undefined)
    throw wrongUsage(
      "a bucket needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY: mosaik uses no profile or instance role",
    );
  const sessionToken = readVariable(env, "AWS_SESSION_TOKEN");
  const region = readVariable(env, "AWS_REGION") ?? "us-east-1";
  if (!/^[\w-]+$/.test(region)) throw wrongUsage("AWS_REGION must be the name of a region, such as eu-west-1");
  const endpoint = readVariable(env, "AWS_ENDPOINT_URL");
  return {
    label: `s3://${[bucket, ...folders].join("/")}`,
    url: endpoint === undefined ? amazonUrl(bucket, region) : `${checkEndpoint(endpoint)}/${bucket}`,
    prefix: folders.map((folder) => `${folder}/`).join(""),
    region,
    credentials: { accessKeyId, secretAccessKey, ...(sessionToken === undefined ? {} : { sessionToken }) },
  };
}

/** Compose passes an unset variable as an empty one, and a Kubernetes secret often ends with a newline. */
function readVariable(env: NodeJS.ProcessEnv, name: string): string | undefined {
  const value = env[name]?.trim() ?? "";
  if (/[^ -~]/.test(value)) throw wrongUsage(`${name} must be one line of ASCII characters`);
  return value === "" ? undefined : value;
}

function amazonUrl(bucket: string, region: string): string {
  const host = `s3.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`;
  // Amazon's wildcard certificate does not cover a name with dots.
  return /^[a-z\d-]+$/.test(bucket) ? `https://${bucket}.${host}` : `https://${host}/${bucket}`;
}

function checkEndpoint(text: string): string {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || !/^https?:$/.test(url.protocol) || url.href !== url.origin + url.pathname)
    throw wrongUsage("AWS_ENDPOINT_URL must start with https:// or http://, and have no credentials or query");
  return url.href.replace(/\/+$/, "");
}
