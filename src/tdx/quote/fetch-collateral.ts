// A client for version 4 of the API of Intel's Provisioning Certification Service (PCS), which a caching service (PCCS)
// mirrors.
import { Buffer } from "node:buffer";
import { badOption } from "../../env/index.ts";
import { extensionOf, type ParsedCertificate } from "../../tickets/certificates/index.ts";
import { fieldAt, getThroughProxy, type HttpAnswer } from "../../tickets/host/index.ts";
import { type Collateral, type PlatformKind, undecided } from "./collateral.ts";

const DISTRIBUTION_POINTS = "2.5.29.31";
const INTEL_HOST = "api.trustedservices.intel.com";

/**
 * Returns the URL without the API's own path, which Intel's configuration files include.
 *
 * @throws `bad-option`
 */
export function checkServiceUrl(text: string): string {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  const isLocal = url?.protocol === "http:" && /^(localhost|127(\.\d+){3}|\[::1\])$/.test(url.hostname);
  if (
    url === undefined ||
    (url.protocol !== "https:" && !isLocal) ||
    `${url.username}${url.password}` !== "" ||
    !/^(\?update=(early|standard))?$/.test(url.search)
  )
    throw badOption(
      "collateral",
      `must be an https URL such as https://${INTEL_HOST}, without a login, and with no query except ?update=early`,
    );
  return `${url.origin}${url.pathname.replace(/(\/(sgx|tdx)\/certification\/v4)?\/*$/, "")}${url.search}`;
}

/** @throws TicketObjection, undecided */
export async function fetchCollateral(
  service: string,
  root: ParsedCertificate,
  { fmspc, ca }: PlatformKind,
  signal: AbortSignal,
): Promise<Collateral> {
  const [base = "", update] = service.split("?");
  // Every request ends before this function does, so that none outlives the caller's deadline.
  const requests = [
    get(`${base}/tdx/certification/v4/tcb?fmspc=${fmspc}${update === undefined ? "" : `&${update}`}`, signal),
    get(`${base}/tdx/certification/v4/qe/identity${update === undefined ? "" : `?${update}`}`, signal),
    get(`${base}/sgx/certification/v4/pckcrl?ca=${ca}&encoding=der`, signal),
    getRootList(base, root, signal),
  ] as const;
  await Promise.allSettled(requests);
  const [tcb, enclave, list, rootList] = await Promise.all(requests);
  return {
    root_ca_crl: hexOfList(rootList),
    pck_crl: hexOfList(list),
    pck_crl_issuer_chain: chainOf(list, "SGX-PCK-CRL-Issuer-Chain"),
    tcb_info: signedText(tcb, "tcbInfo"),
    tcb_info_signature: signatureOf(tcb),
    tcb_info_issuer_chain: chainOf(tcb, "TCB-Info-Issuer-Chain", "SGX-TCB-Info-Issuer-Chain"),
    qe_identity: signedText(enclave, "enclaveIdentity"),
    qe_identity_signature: signatureOf(enclave),
    qe_identity_issuer_chain: chainOf(enclave, "SGX-Enclave-Identity-Issuer-Chain"),
  };
}

async function get(url: string, signal: AbortSignal): Promise<HttpAnswer> {
  return succeeded(url, await getThroughProxy(url, signal));
}

function succeeded(url: string, answer: HttpAnswer): HttpAnswer {
  if (answer.status === 200) return answer;
  throw undecided(`${url} returned status ${answer.status}`);
}

/**
 * A PCCS serves the root's list itself. Intel publishes it at the URL in the root certificate, which is read from our
 * own copy.
 */
async function getRootList(base: string, root: ParsedCertificate, signal: AbortSignal): Promise<HttpAnswer> {
  const url = `${base}/sgx/certification/v4/rootcacrl`;
  const answer = new URL(base).hostname === INTEL_HOST ? undefined : await getThroughProxy(url, signal);
  if (answer !== undefined && answer.status !== 404) return succeeded(url, answer);
  const points = Buffer.from(extensionOf(root, DISTRIBUTION_POINTS) ?? []).toString("latin1");
  const [published] = /https?:\/\/[!-~]+/.exec(points) ?? [];
  if (published === undefined) throw undecided(`${base} has no revocation list for the root, and the root names none`);
  return get(published, signal);
}

/** Depending on the service and its version, a list comes as DER, hex or PEM. */
function hexOfList({ bytes }: HttpAnswer): string {
  const text = Buffer.from(bytes).toString("latin1").trim();
  if (/^[\da-f]+$/i.test(text)) return text;
  const base64 = text.startsWith("-----BEGIN X509 CRL-----") ? text.split("-----")[2] : undefined;
  return (base64 === undefined ? Buffer.from(bytes) : Buffer.from(base64, "base64")).toString("hex");
}

function chainOf({ headers }: HttpAnswer, ...names: readonly string[]): string {
  const value = names.map((name) => headers[name.toLowerCase()]).find((one) => typeof one === "string");
  if (value === undefined) throw undecided(`the collateral service sent no ${names[0]} header`);
  return value.replaceAll(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));
}

function signatureOf({ body }: HttpAnswer): string {
  const signature = fieldAt(body, "signature");
  if (typeof signature !== "string") throw undecided("the collateral service sent a document without a signature");
  return signature;
}

/** Cuts an object out of the response. The signature covers its exact text, which parsing and printing could change. */
function signedText({ body, bytes }: HttpAnswer, name: string): string {
  const text = body === undefined ? "" : Buffer.from(bytes).toString();
  let [depth, start, key] = [0, 0, ""];
  for (const { 0: token, index } of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|[{}]/g)) {
    if (token === "{") {
      if (++depth === 2) start = index;
    } else if (token === "}") {
      if (--depth === 1 && key === `"${name}"`) return text.slice(start, index + 1);
    } else if (depth === 1) key = token;
  }
  throw undecided(`the collateral service sent no \`${name}\``);
}
