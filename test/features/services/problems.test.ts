import { deepEqual, match, rejects } from "node:assert/strict";
import { it } from "node:test";
import { z } from "zod";
import { defineService, Rejection } from "../../../src/index.ts";
import type { SimulatedNode } from "../../../src/sim/simulation.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../support/groups/problem-kit.ts";
import { nodes, serveName, underSeeds, Work } from "./kit.ts";

const codesOf = ({ network }: SimulatedNode): string[] => network.status().problems.map(({ code }) => code);

it("`no-server` starts after 10 seconds, and ends with a server or with the client", () =>
  underSeeds(async (sim) => {
    const [ada, bob] = await nodes(sim, "ada", "bob");
    const client = bob.network.services.connect(Work, { timeoutMs: 500 });
    for (let left = 18; left > 0; left--) await client.call(1).catch(() => {});
    deepEqual(codesOf(bob), []);
    await sim.sleep(3_000);
    deepEqual(codesOf(bob), ["no-server"]);
    const { server } = serveName(ada, 0);
    await sim.sleep(3_000);
    deepEqual(codesOf(bob), []);
    await server.close();
    await sim.sleep(12_000);
    deepEqual(codesOf(bob), ["no-server"]);
    await client.close();
    deepEqual(codesOf(bob), []);
  }));

it("`service-failing` follows failures and timeouts, but not rejections or aborts", () =>
  underSeeds(async (sim) => {
    const [ada, bob] = await nodes(sim, "ada", "bob");
    ada.network.services.serve(Work, async (what, { signal }) => {
      if (what === "hang") await new Promise((resolve) => signal.addEventListener("abort", resolve));
      else if (what !== "ok") throw what === "reject" ? new Rejection("no") : new Error("down");
    });
    const client = bob.network.services.connect(Work, { timeoutMs: 200 });
    await client.when.online();
    const after = async (what: string, count: number, abortMs?: number): Promise<string[][]> => {
      for (let left = count; left > 0; left--, await sim.sleep(1_000)) {
        const controller = new AbortController();
        if (abortMs !== undefined) void sim.sleep(abortMs).then(() => controller.abort());
        await client.call(what, { signal: controller.signal }).catch(() => {});
      }
      return [ada, bob].map(codesOf);
    };
    deepEqual(await after("reject", 10), [[], []]);
    deepEqual(await after("hang", 20, 50), [[], []]);
    deepEqual(await after("throw", 10), [["service-failing"], ["service-failing"]]);
    match(bob.network.metrics(), /^mosaik_service_failing.*"work"\} 1$/m);
    deepEqual(await after("ok", 10), [[], []]);
    deepEqual(await after("hang", 10), [[], ["service-failing"]]);
    await sim.sleep(61_000);
    deepEqual(codesOf(bob), []);
  }));

scenario("both problems name the service and the fix", async (started) => {
  const { services } = await started.start("ada");
  const client = services.connect(Work);
  await expectProblem(started, "ada", "no-server", /service `work` has clients but no server.*calls `serve`/);
  services.serve(Work, () => Promise.reject(new Error("down")));
  await expectResolved(started, "ada", "no-server");
  for (let left = 5; left > 0; left--) await client.call(1).catch(() => {});
  await expectProblem(
    started,
    "ada",
    "service-failing",
    /most calls to service `work` fail or time out: check the logs/,
  );
  await expectResolved(started, "ada", "service-failing", 62_000);
});

for (const part of ["request", "reply"]) {
  scenario(
    `\`service-failing\` counts a ${part} that only one side's schema accepts, but not the caller's own bad input`,
    async (started) => {
      const [ada, bob] = [await started.start("ada"), await started.start("bob")];
      ada.services.serve(
        defineService("risk", { request: part === "request" ? z.never() : z.any(), reply: z.string() }),
        () => "high",
      );
      const client = bob.services.connect(defineService("risk", { request: z.number(), reply: z.number() }));
      await client.when.online();
      for (let left = 10; left > 0; left--) await rejects(client.call("1" as never), { code: "schema-rejected" });
      await started.sleep(3_000);
      deepEqual(bob.status().problems, []);
      for (let left = 5; left > 0; left--) await rejects(client.call(1), { code: "schema-rejected" });
      await expectProblem(started, "bob", "service-failing", /`risk` fail with `schema-rejected`/);
    },
    [1],
  );
}
