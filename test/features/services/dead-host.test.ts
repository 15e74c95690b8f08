import { equal } from "node:assert/strict";
import { test } from "node:test";
import { hold, nodes, underSeeds, Work } from "./kit.ts";

test("a call without a deadline fails within a minute after its server's host loses power", () =>
  underSeeds(async (sim) => {
    const [ada, bob] = await nodes(sim, "ada", "bob");
    const { held } = hold(ada);
    const client = bob.network.services.connect(Work, { timeoutMs: Number.POSITIVE_INFINITY });
    const call = client.call(1).catch(({ code }) => code);
    await sim.until(() => held.length > 0, 10_000);
    ada.crash({ silent: true });
    equal(await Promise.race([call, sim.sleep(60_000)]), "no-reply");
  }));
