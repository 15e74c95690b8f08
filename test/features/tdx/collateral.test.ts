// Fetching and keeping collateral. Its signatures are not checked here.
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { CollateralCache } from "../../../src/tdx/quote/collateral-cache.ts";
import { checkServiceUrl, fetchCollateral } from "../../../src/tdx/quote/fetch-collateral.ts";
import { readCertificate } from "../../../src/tickets/certificates/index.ts";
import { pemOf, revocationList } from "./certificates.ts";
import { CollateralService, type ServiceReply } from "./collateral-service.ts";
import { DAY_MS, FMSPC, TestPlatform } from "./platform.ts";
import { manualEnv, verdictOf } from "./verdicts.ts";

const platform = new TestPlatform();
const { nowMs } = platform;
const KIND = { fmspc: FMSPC, ca: "platform" } as const;
const lasting = (days: number): object => platform.issueCollateral({ untilMs: nowMs + days * DAY_MS });
const down = (): never => {
  throw new Error("password");
};

function cacheOf(source: () => unknown) {
  const fetch = async (): Promise<unknown> => {
    state.fetches++;
    return state.source();
  };
  const cache = new CollateralCache(KIND, { fetch, authenticate: async () => {} });
  const env = manualEnv(nowMs);
  /** Advances the clock, and returns the day on which the collateral expires, or the objection. */
  const after = (ms: number, isAdmitted = false): Promise<string> => {
    env.advance(ms);
    const getting = cache.get(env, env.clock.wallMs(), isAdmitted);
    return verdictOf(getting.then(({ untilMs }) => ({ status: `day ${(untilMs - nowMs) / DAY_MS}` })));
  };
  const state = { source, fetches: 0, env, after };
  return state;
}

test("collateral is fetched once, and renewed daily and before it expires", async () => {
  const cache = cacheOf(() => lasting(30));
  deepEqual(await Promise.all([cache.after(0), cache.after(0)]), ["day 30", "day 30"]);
  cache.source = () => lasting(2);
  deepEqual([await cache.after(DAY_MS - 1), cache.fetches], ["day 30", 1]);
  equal(await cache.after(1), "day 2");
  cache.source = () => lasting(31);
  equal(await cache.after(DAY_MS / 2), "day 31");
});

test("old collateral serves during an outage until it expires, and failures are retried without a storm", async () => {
  const cache = cacheOf(() => lasting(30));
  await cache.after(0);
  cache.source = down;
  equal(await cache.after(29 * DAY_MS), "day 30");
  equal(await cache.after(DAY_MS), `undecided: the collateral for FMSPC ${FMSPC} cannot be fetched`);
  cache.source = () => lasting(60);
  match(await cache.after(1_000), /^undecided/);
  deepEqual([await cache.after(2_000), cache.fetches], ["day 60", 4]);
});

test("a source that hangs is given up, and delays the check of an admitted peer by a second at most", async () => {
  const hang = (): Promise<never> => new Promise(() => {});
  const cache = cacheOf(hang);
  const first = cache.after(0);
  cache.env.advance(10_000);
  match(await first, /^undecided: .* did not arrive in time/);
  cache.source = () => lasting(30);
  await cache.after(3_000);
  cache.source = hang;
  const renewing = cache.after(DAY_MS, true);
  cache.env.advance(1_000);
  equal(await renewing, "day 30");
});

test("a new peer waits for a slow renewal, which may revoke it", async () => {
  const cache = cacheOf(() => lasting(30));
  await cache.after(0);
  cache.source = () => new Promise((resolve) => cache.env.after(3_000, () => resolve(lasting(40))));
  const renewing = cache.after(10 * DAY_MS);
  cache.env.advance(1_500);
  await new Promise(setImmediate);
  cache.env.advance(1_500);
  equal(await renewing, "day 40");
});

test("no part of the collateral is ever rolled back", async () => {
  const older = { fromMs: nowMs - 2 * DAY_MS, untilMs: nowMs + 60 * DAY_MS };
  const issue = (fields: object): object => platform.issueCollateral({ untilMs: older.untilMs, ...fields });
  for (const rollback of [
    { ...lasting(60), pck_crl: revocationList(platform.authority, older) },
    { ...lasting(60), root_ca_crl: revocationList(platform.rootCa, older) },
    issue({ tcbInfo: { issueDate: new Date(older.fromMs) } }),
    issue({ enclaveIdentity: { issueDate: new Date(older.fromMs) } }),
    issue({ tcbInfo: { tcbEvaluationDataNumber: 16 } }),
  ]) {
    const cache = cacheOf(() => lasting(30));
    await cache.after(0);
    cache.source = () => rollback;
    equal(await cache.after(DAY_MS), "day 30");
    await turn();
    match(await cache.after(30 * DAY_MS), /^undecided: the collateral is older than/);
  }
});

test("a PCCS is read in each of its encodings, and its faults are undecided", async (t) => {
  const collateral = platform.issueCollateral({ tcbInfo: { note: 'a "}" and a \\' } });
  const service = await CollateralService.start("pccs", collateral);
  t.after(() => service.close());
  const base = checkServiceUrl(`${service.url}/sgx/certification/v4/`);
  const fetchWith = (path: string, changes: ServiceReply): Promise<unknown> => {
    service.edit = (reply, url) => (url.includes(path) ? { ...reply, ...changes } : reply);
    return fetchCollateral(base, readCertificate(platform.rootCa.der), KIND, new AbortController().signal);
  };
  for (const body of [collateral.pck_crl, pemOf(Buffer.from(collateral.pck_crl, "hex"), "X509 CRL")])
    deepEqual(await fetchWith("pckcrl", { body }), collateral);
  const early = checkServiceUrl(`${service.url}/?update=early`);
  await fetchCollateral(early, readCertificate(platform.rootCa.der), KIND, new AbortController().signal);
  equal(service.requests.filter((url) => /(tcb\?fmspc=\w+&|identity\?)update=early$/.test(url)).length, 2);
  const faults: readonly (readonly [string, ServiceReply, RegExp])[] = [
    ["tcb", { status: 404 }, /tcb\?fmspc=\w+ returned status 404/],
    ["tcb", { headers: {} }, /no TCB-Info-Issuer-Chain header/],
    ["identity", { body: "<html>" }, /no `enclaveIdentity`/],
    ["pckcrl", { body: Buffer.alloc(2 ** 20 + 1) }, /too large/],
    ["rootcacrl", { status: 404 }, /no revocation list for the root/],
  ];
  for (const [path, changes, message] of faults)
    await rejects(fetchWith(path, changes), { isUndecided: true, message });
});
