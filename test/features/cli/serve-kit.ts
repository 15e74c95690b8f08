import { setTimeout as sleep } from "node:timers/promises";
import type { Variables } from "../../../src/settings/index.ts";
import { type Children, freePorts, linesOf } from "../../support/children.ts";
import { startMain } from "./in-process.ts";
import { startMosaik } from "./mosaik.ts";

export const TOKEN = "a-token-for-this-test-only";
export const SECRET = "a-secret-for-this-test-only";
export const METRICS_TOKEN = "a-token-for-the-metrics";

export function post(url: string, request: object, token = TOKEN): Promise<Response> {
  return fetch(url, { method: "POST", headers: { authorization: `Bearer ${token}` }, body: JSON.stringify(request) });
}

export async function untilReady(url: string): Promise<void> {
  const signal = AbortSignal.timeout(60_000);
  while (!(await fetch(`${url}readyz?group=shop`, { method: "HEAD", signal })).ok) await sleep(20);
}

/** Runs a single `mosaik serve shop` in this process. Resolves once it listens. */
export async function serveHere(args: readonly string[], variables: Variables = { MOSAIK_HTTP_TOKEN: TOKEN }) {
  const stopping = new AbortController();
  const all = ["serve", "shop", "--http", "localhost:0", "--expect", "1", "--json", ...args];
  const { printed, ended } = startMain(
    all,
    { MOSAIK_SECRET: SECRET, MOSAIK_METRICS_TOKEN: METRICS_TOKEN, ...variables },
    stopping.signal,
  );
  while (printed.stdout === "") await sleep(5);
  const { url, addresses } = JSON.parse(printed.stdout) as { url?: string; addresses: string[] };
  if (url === undefined) throw new Error(printed.stdout);
  const stop = (): Promise<number> => {
    stopping.abort();
    return ended;
  };
  return { url, addresses, printed, stop, [Symbol.asyncDispose]: async () => void (await stop()) };
}

/** Starts three `mosaik serve shop` processes. Resolves once they are ready. */
export async function serveThree(children: Children, collections: readonly string[]) {
  const addresses = (await freePorts(6)).map((port) => `127.0.0.1:${port}`);
  const peers = addresses.splice(3);
  const env = { MOSAIK_BOOTSTRAP: peers.join(), MOSAIK_SECRET: SECRET, MOSAIK_HTTP_TOKEN: TOKEN, MOSAIK_LOG: "error" };
  return Promise.all(
    peers.map(async (peer, at) => {
      const args = ["serve", "shop", ...collections, "--listen", peer, "--http", `${addresses[at]}`];
      const child = children.add(startMosaik(args, { env, stdio: ["ignore", "pipe", "inherit"] }));
      for await (const url of linesOf(child)) return untilReady(url).then(() => ({ child, url }));
      throw new Error("`mosaik serve` exited before it listened");
    }),
  );
}
