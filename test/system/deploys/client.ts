import { pathToFileURL } from "node:url";
import type * as Mosaik from "../../../src/index.ts";
import { ledgerOf, type Page } from "../../compat/upgrade/ledger.ts";

// A client that writes at a steady pace, whatever happens to the service, and reports the results at the end.

export interface Report {
  readonly acknowledged: number;
  readonly slowestMs: number;
  /** The errors of requests that failed. */
  readonly failures: readonly string[];
  /** Undefined if the group has no write of this client. */
  readonly page: Page | undefined;
}

const PER_SECOND = 80;
const TIMEOUT_MS = 10_000;
const CLIENT = "client";

const { build = "" } = JSON.parse(process.env["SERVICE"] ?? "{}") as { build?: string };
const mosaik: typeof Mosaik = await import(pathToFileURL(build).href);
const network = await mosaik.Network.create("orders", {
  secret: "a secret of the service's own",
  listen: "0.0.0.0:4000",
  bootstrap: "orders:4000",
  logger: false,
});
process.once("disconnect", () => process.exit());
const group = network.groups.join("ledger", { leadership: "observer", machine: ledgerOf(mosaik, false) });
await group.when.online();

const failures: string[] = [];
const pending = new Set<Promise<void>>();
let sent = 0;
let acknowledged = 0;
let slowestMs = 0;

async function write(number: number): Promise<void> {
  const startMs = performance.now();
  try {
    await group.execute({ note: { client: CLIENT, number } }, { timeoutMs: TIMEOUT_MS });
    acknowledged++;
    slowestMs = Math.max(slowestMs, Math.round(performance.now() - startMs));
  } catch (cause) {
    failures.push(`write ${number}: ${(cause as Error).message}`);
  }
}

const timer = setInterval(() => {
  const writing = write(++sent).finally(() => pending.delete(writing));
  pending.add(writing);
}, 1_000 / PER_SECOND);

process.once("message", async () => {
  clearInterval(timer);
  await Promise.all(pending);
  const { result } = await group.query("pages", { timeoutMs: TIMEOUT_MS });
  const report: Report = { acknowledged, slowestMs, failures, page: (result as Record<string, Page>)[CLIENT] };
  process.send?.(report, () => void network.close().then(() => process.exit()));
});
process.send?.("ready");
