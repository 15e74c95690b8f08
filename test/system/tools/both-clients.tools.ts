// The JavaScript and the Python client pass the same scenarios, against a real gateway and through a proxy that misbehaves.
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "../../../src/client/index.ts";
import { defineQueue } from "../../../src/index.ts";
import { serveHere, TOKEN, untilReady } from "../../features/cli/serve-kit.ts";
import { Children } from "../../support/children.ts";
import type { Connect, Driver, Settings } from "./clients/driver.ts";
import { connectJavaScript } from "./clients/javascript-driver.ts";
import { LOCKS } from "./clients/locks.ts";
import { OUTCOMES } from "./clients/outcomes.ts";
import { pass, startProxy } from "./clients/proxy.ts";
import { startPython } from "./clients/python-driver.ts";
import { WORKERS } from "./clients/workers.ts";

const RUNS = Object.entries({ ...WORKERS, ...LOCKS, ...OUTCOMES }).flatMap(([name, scenario]) =>
  (["JavaScript", "Python"] as const).map((language) => ({ name, scenario, language })),
);

// Most of the time goes into waiting for timeouts and leases, so the scenarios run concurrently.
describe("both clients", { concurrency: 16, timeout: 180_000 }, () => {
  const children = new Children();
  let gateway: Awaited<ReturnType<typeof serveHere>>;
  let languages: Record<"JavaScript" | "Python", Connect>;

  before(async () => {
    languages = { JavaScript: connectJavaScript, Python: await startPython(children) };
    const queues = RUNS.flatMap(({ name }, at) => (name in WORKERS ? [`queue:jobs-${at}`] : []));
    gateway = await serveHere(["map:stock", "locks:shipping", ...queues]);
    await untilReady(gateway.url);
  });
  after(async () => {
    await children.killAll();
    await gateway.stop();
  });

  for (const [at, { name, scenario, language }] of RUNS.entries())
    it(`${language}: ${name}`, { timeout: 60_000 }, async ({ signal }) => {
      const proxy = await startProxy(gateway.url);
      const defaults = { urls: [proxy.url], token: TOKEN, timeoutMs: 20_000, key: `key-${at}`, queue: `jobs-${at}` };
      const drivers: Driver[] = [];
      const open = (settings: Partial<Settings>): Driver => {
        const driver = languages[language]({ ...defaults, ...settings });
        drivers.push(driver);
        return driver;
      };
      await using observer = connect(gateway.url, { token: TOKEN });
      const close = async (): Promise<void> => {
        proxy.rule = pass;
        await Promise.allSettled(drivers.splice(0).map((driver) => driver.close()));
        proxy.close();
      };
      signal.addEventListener("abort", close);
      await scenario({
        proxy,
        gatewayUrl: gateway.url,
        client: open({}),
        other: open({ urls: [gateway.url] }),
        connect: open,
        jobs: observer.collection(defineQueue<unknown, unknown>(defaults.queue)),
        async until(isTrue) {
          while (!(await isTrue())) await sleep(50, undefined, { signal });
        },
      }).finally(close);
    });
});
