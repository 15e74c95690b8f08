import { Buffer } from "node:buffer";
import { TicketObjection } from "../../discovery/index.ts";
import { type JsonObject, parseJsonObject } from "../validation-helpers.ts";
import { type JsonAnswer, type JsonRequest, requestJson } from "./https.ts";
import { readSmallFile } from "./read-credential-file.ts";

const ACCOUNT_FOLDER = "/var/run/secrets/kubernetes.io/serviceaccount";

/**
 * This process's Kubernetes pod. Its token grants access to the API server, so it leaves this file only in requests to
 * that server.
 */
export interface Pod {
  /** The claims of the pod's token. */
  readonly claims: JsonObject;
  /** The origin of the API server. */
  readonly server: string;
  /**
   * Calls the API server, never through a proxy, with the pod's token, trusting only the pod's CA.
   *
   * @throws TicketObjection, undecided
   */
  ask(path: `/${string}`, request: Pick<JsonRequest, "signal" | "body" | "holdsProcess">): Promise<JsonAnswer>;
}

/**
 * Reads the pod's files on every call, because Kubernetes rotates the token about once an hour.
 *
 * @throws TicketObjection, undecided, outside a pod
 */
export function readPod(): Pod {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = "443" } = process.env;
  const server = `https://${host?.includes(":") ? `[${host}]` : host}:${port}`;
  if (!host || !URL.canParse(server)) {
    throw new TicketObjection("not running in a Kubernetes pod: KUBERNETES_SERVICE_HOST is missing or invalid", {
      isUndecided: true,
    });
  }
  const [bearer, ca] = [readAccountFile("token").trim(), readAccountFile("ca.crt")];
  const claims = parseJsonObject(Buffer.from(bearer.split(".")[1] ?? "", "base64url").toString()) ?? {};
  return { claims, server, ask: (path, request) => requestJson(`${server}${path}`, { ...request, ca, bearer }) };
}

function readAccountFile(name: string): string {
  const path = `${ACCOUNT_FOLDER}/${name}`;
  try {
    const text = readSmallFile(path);
    // With an empty `ca`, Node would trust the public authorities.
    if (text.trim() === "") throw new TicketObjection(`${path} is empty`);
    return text;
  } catch (cause) {
    const advice = "the pod needs `automountServiceAccountToken: true`";
    throw new TicketObjection(`${(cause as TicketObjection).message}; ${advice}`, { isUndecided: true, cause });
  }
}
