// Finds and fetches an issuer's published keys (OpenID Connect Discovery 1.0, section 4).

import { TicketObjection } from "../../discovery/index.ts";
import { badOption } from "../../env/index.ts";
import { isLoopback } from "../../transport/index.ts";
import { bodyOf } from "../host/https.ts";
import { type Pod, readPod } from "../host/kubernetes-pod.ts";
import { getThroughProxy } from "../host/proxy.ts";
import { fieldAt } from "../validation-helpers.ts";
import type { KeySet } from "./key-set.ts";
import { readPublishedKeys } from "./keys.ts";

/**
 * Fetches and parses the JSON at a URL. `signal` aborts when the caller gives up, and `report` receives details for its
 * message. The simulator supplies a replacement.
 */
export type GetJson = (url: string, signal: AbortSignal, report?: (state: string) => void) => Promise<unknown>;

const CONFIGURATION_PATH = "/.well-known/openid-configuration";
const CLUSTER_KEYS_PATH = "/openid/v1/jwks";
const CLUSTER_ISSUERS = ["https://kubernetes.default.svc", "https://kubernetes.default.svc.cluster.local"];

/** @throws `bad-option` */
export function checkIssuerUrl(issuer: string): void {
  if (isSafeUrl(issuer, true) && !/[?#]/.test(issuer)) return;
  const advice = "must be an https URL without a password or a query (http on loopback only)";
  throw badOption("issuer", `${advice}, because keys are fetched from it; alternatively, pass \`keys\``);
}

/**
 * Returns the URL of the issuer's keys.
 *
 * @throws TicketObjection, or what `get` throws
 */
export async function findKeysUrl(issuer: string, get: GetJson, signal: AbortSignal): Promise<string> {
  const configuration = await get(configurationUrl(issuer), signal);
  const [named, url] = [fieldAt(configuration, "issuer"), fieldAt(configuration, "jwks_uri")];
  if (typeof named !== "string" || typeof url !== "string") {
    throw new TicketObjection(`${issuer} has no OpenID configuration with \`issuer\` and \`jwks_uri\``);
  }
  if (named !== issuer)
    throw new TicketObjection(`the issuer identifies itself as ${named.slice(0, 120)}, but the rule expects ${issuer}`);
  if (!isSafeUrl(url, isLocalUrl(new URL(issuer))))
    throw new TicketObjection(`the \`jwks_uri\` of ${issuer} is not an https URL`);
  return url;
}

/** @throws TicketObjection, or what `get` throws */
export async function fetchKeys(url: string, get: GetJson, signal: AbortSignal): Promise<KeySet> {
  const keys = fieldAt(await get(url, signal), "keys");
  if (!Array.isArray(keys)) throw new TicketObjection(`${url} did not return a JWKS`);
  return readPublishedKeys(keys);
}

/**
 * Fetches over the real network. Documents of the cluster's issuer come from two fixed paths on the API server,
 * regardless of `jwks_uri`, so no document can redirect the pod's token elsewhere.
 */
export function realGet(issuer: string): GetJson {
  return async (url, signal, report) => {
    const pod = podOf(issuer);
    if (pod === undefined) return bodyOf(url, await getThroughProxy(url, signal, report));
    const path = url === configurationUrl(issuer) ? CONFIGURATION_PATH : CLUSTER_KEYS_PATH;
    const answer = await pod.ask(path, { signal });
    if (answer.status !== 403) return bodyOf(`${pod.server}${path}`, answer);
    const role = "system:service-account-issuer-discovery";
    throw new TicketObjection(
      `Kubernetes denied this pod access to its signing keys; bind the ClusterRole ${role} to the pod's service account`,
    );
  };
}

/**
 * Returns this process's pod if `issuer` is its cluster's issuer.
 *
 * @throws TicketObjection if only a pod can reach the issuer
 */
function podOf(issuer: string): Pod | undefined {
  if (CLUSTER_ISSUERS.includes(issuer)) return readPod();
  try {
    const pod = readPod();
    return pod.claims["iss"] === issuer ? pod : undefined;
  } catch {
    return undefined;
  }
}

function configurationUrl(issuer: string): string {
  return `${issuer.replace(/\/$/, "")}${CONFIGURATION_PATH}`;
}

function isSafeUrl(text: string, allowsLoopback: boolean): boolean {
  if (!URL.canParse(text)) return false;
  const url = new URL(text);
  if (url.username !== "" || url.password !== "") return false;
  return url.protocol === "https:" || (url.protocol === "http:" && allowsLoopback && isLocalUrl(url));
}

function isLocalUrl({ hostname }: URL): boolean {
  return hostname === "localhost" || hostname === "[::1]" || isLoopback(hostname);
}
