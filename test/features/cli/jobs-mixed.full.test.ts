// `mosaik jobs` next to the real nodes of 0.10.0, which cannot search. It needs the git history.
import { deepEqual, equal, match } from "node:assert/strict";
import { it } from "node:test";
import { deferred } from "../../../src/env/index.ts";
import * as current from "../../../src/index.ts";
import { type Build, releaseWith } from "../../compat/builds/builds.ts";
import { runMain } from "./in-process.ts";

type Mosaik = Pick<typeof current, "Network" | "defineQueue">;
const release = await releaseWith<Build & Mosaik>("0.10.0", 'export { Network } from "./src/index.ts";');
const SECRET = "a secret of this test only";

async function start({ Network, defineQueue }: Mosaik, nodeName: string, bootstrap: readonly string[] = []) {
  const options = { secret: SECRET, listen: "127.0.0.1:0", logger: false, nodeName, bootstrap } as const;
  const network = await Network.create("shop", options);
  const group = network.collections.join("shop", { expect: 1 });
  await group.when.online();
  const { addresses } = network.status();
  return {
    queue: group.collection(defineQueue<string>("payments")),
    addresses,
    [Symbol.asyncDispose]: () => network.close(),
  };
}

it("names a member of 0.10.0 instead of ignoring a filter, and asks an upgraded one if there is any", async () => {
  await using old = await start(release, "ada");
  await old.queue.add("charge", { id: "pizza", key: "soup" });
  await old.queue.add("charge", { id: "wanted", key: "pizza" });
  const variables = { MOSAIK_NETWORK: "shop", MOSAIK_BOOTSTRAP: old.addresses.join(), MOSAIK_SECRET: SECRET };
  const mosaik = (action: string, ...args: string[]) => runMain(["jobs", action, "shop/payments", ...args], variables);
  for (const filter of ["--key", "--idempotency-key"]) {
    const { exitCode, stdout, stderr } = await mosaik("list", filter, "pizza");
    deepEqual([exitCode, stdout], [1, ""]);
    match(stderr, /ada is too old to search for jobs: upgrade .* 0\.11\.0/);
  }
  const shown = await mosaik("show", "wanted");
  deepEqual([shown.exitCode, /^key +pizza$/m.test(shown.stdout)], [0, true]);
  match(shown.stderr, /ada is too old to report the idempotency key/);
  deepEqual([(await mosaik("pause")).exitCode, old.queue.isPaused], [0, true]);
  deepEqual([(await mosaik("resume")).exitCode, old.queue.isPaused], [0, false]);

  await using upgraded = await start(current, "bob", old.addresses);
  const keys = new Map<string, string>();
  const ran = deferred<void>();
  old.queue.work(({ id, idempotencyKey }) => void (keys.set(id, idempotencyKey).size === 2 && ran.resolve()));
  await ran.promise;
  const key = keys.get("wanted") as string;
  for (const filter of [
    ["--key", "pizza"],
    ["--idempotency-key", key],
  ]) {
    const { jobs } = JSON.parse((await mosaik("list", ...filter, "--json")).stdout);
    deepEqual([jobs.length, jobs[0].id], [1, "wanted"]);
  }
  equal(JSON.parse((await mosaik("show", "wanted", "--json")).stdout).idempotencyKey, key);
  equal(upgraded.queue.get("wanted")?.idempotencyKey, key);
});
