import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTick } from "node:timers/promises";
import { realEnv, silentLogger } from "../env/index.ts";
import { Secret, type UniqueId } from "../identity/index.ts";
import { REAL_HOST } from "./real-host.ts";
import { keyOf, type SearchCode, SearchPerSecret } from "./search-per-secret.ts";
import type { Searcher, SearchOptions } from "./types.ts";

const NETWORK = "0123456789abcdef".repeat(4) as UniqueId;

/** Records the calls to the search under one secret. */
class FakeSearch {
  readonly calls: string[] = [];
  readonly secret: string;
  readonly found;
  readonly onChange: () => void;
  isSettled = false;
  problem: string | undefined;
  finishClose = (): void => {};

  constructor({ key, onChange }: SearchOptions) {
    this.secret = Buffer.from(key).toString();
    this.found = [{ id: undefined, address: `${this.secret}:1` }];
    this.onChange = onChange;
  }

  look = (): void => void this.calls.push("look");
  refresh = (): void => void this.calls.push("refresh");

  close(): Promise<void> {
    this.calls.push("close");
    return new Promise((resolve) => {
      this.finishClose = resolve;
    });
  }
}

function setUp(secrets: readonly string[]) {
  const state = { secrets, changes: 0, failure: undefined as Error | undefined };
  const started: FakeSearch[] = [];
  const searcher: Searcher = {
    env: realEnv(),
    logger: silentLogger,
    network: NETWORK,
    secrets: () => state.secrets.map((text) => new Secret(text)),
    announcement: () => undefined,
    resolve: async () => [],
    onBug: () => {},
  };
  const code: SearchCode = {
    datagrams: { interfaces: () => [], open: () => Promise.reject(new Error("no sockets")) },
    stretch: async (secret) => Buffer.from(secret),
    start: (options) => {
      const search = new FakeSearch(options);
      started.push(search);
      return search;
    },
  };
  const item = { kind: "mdns", text: "mdns", routers: [], hasPublicRouters: false } as const;
  const load = () => (state.failure === undefined ? Promise.resolve(code) : Promise.reject(state.failure));
  return { state, started, searches: new SearchPerSecret(item, searcher, load, () => state.changes++) };
}

test("the key is the same as in 0.3.0", async () => {
  // Calculated with Python's `hashlib.scrypt`.
  const key = await keyOf(REAL_HOST, NETWORK, "correct horse battery staple");
  equal(Buffer.from(key).toString("hex"), "978dd8c3366fc282b7b8221ae8d6334d3457a66afc7cdd7345dbfcb36213e21c");
});

test("there is one search for each of the first four secrets, or one without a secret", async () => {
  const [none, many] = [setUp([]), setUp(["a", "a\n", "b", "c", "d", "e"])];
  await nextTick();
  deepEqual(
    [none, many].map(({ started }) => started.map(({ secret }) => secret)),
    [[""], ["a", "b", "c", "d"]],
  );
});

test("the searches are settled only when all are, and their results are combined", async () => {
  const { searches, started } = setUp(["a", "b"]);
  equal(searches.isSettled, false);
  await nextTick();
  Object.assign(started[0] ?? {}, { isSettled: true });
  deepEqual([searches.isSettled, searches.problem], [false, undefined]);
  Object.assign(started[1] ?? {}, { isSettled: true, problem: "no socket" });
  deepEqual([searches.isSettled, searches.problem], [true, "no socket"]);
  deepEqual(
    searches.found.map(({ address }) => address),
    ["a:1", "b:1"],
  );
});

test("a rotation keeps the search of a secret that stays, and reports that the other one's results are gone", async () => {
  const { searches, started, state } = setUp(["a", "b"]);
  await nextTick();
  state.secrets = ["b"];
  searches.refresh();
  searches.look();
  await nextTick();
  deepEqual(
    started.map(({ calls }) => calls),
    [["close"], ["refresh", "look"]],
  );
  deepEqual([searches.found.map(({ address }) => address), state.changes], [["b:1"], 1]);
  for (const { onChange } of started) onChange();
  equal(state.changes, 2);
});

test("a search that does not start is a problem until a refresh starts it", async () => {
  const { searches, started, state } = setUp(["a"]);
  await nextTick();
  Object.assign(state, { secrets: ["a", "b"], failure: new Error("out of memory") });
  searches.refresh();
  await nextTick();
  deepEqual([searches.problem, state.changes], ["the search did not start (out of memory)", 1]);
  state.failure = undefined;
  searches.refresh();
  await nextTick();
  deepEqual([searches.problem, started.length], [undefined, 2]);
});

test("close waits for the searches of removed secrets, and nothing starts or reports after it", async () => {
  const { searches, started, state } = setUp(["a"]);
  await nextTick();
  state.secrets = ["b"];
  searches.refresh();
  let isClosed = false;
  const closed = searches.close().then(() => (isClosed = true));
  searches.refresh();
  await nextTick();
  deepEqual([isClosed, started.length, state.changes], [false, 1, 0]);
  started[0]?.finishClose();
  await closed;
});
