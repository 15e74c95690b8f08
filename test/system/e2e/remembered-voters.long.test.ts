import { deepEqual, match } from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Network } from "../../../src/index.ts";

const signal = (): AbortSignal => AbortSignal.timeout(60_000);

test("two of three come back without the host that both had as `bootstrap`, and know its name", async (context) => {
  const root = mkdtempSync(join(tmpdir(), "voters-"));
  context.after(() => rmSync(root, { recursive: true }));
  const start = async (nodeName: string, listen: string, bootstrap?: string): Promise<Network> => {
    const network = await Network.create("hosts", {
      ...{ nodeName, listen, bootstrap, logger: false, dataDir: join(root, nodeName) },
    });
    network.groups.join("cron", { expect: 3 });
    return network;
  };
  const first = await start("first", "127.0.0.1:0");
  const [at = ""] = first.status().addresses;
  const others = [await start("second", "127.0.0.1:0", at), await start("third", "127.0.0.1:0", at)];
  await Promise.all([first, ...others].map((network) => network.when.ready({ signal: signal() })));
  const listen = others.map((network) => network.status().addresses[0] ?? "");
  await Promise.all([first, ...others].map((network) => network.close()));

  const back = [await start("second", listen[0] ?? "", at), await start("third", listen[1] ?? "", at)];
  context.after(() => Promise.all(back.map((network) => network.close())));
  await Promise.all(
    back.map((network) => network.groups.join("cron", { expect: 3 }).when.online({ signal: signal() })),
  );
  // A member checks for lost voters once a second.
  const lost = async (): Promise<string> => {
    for (;;) {
      const problem = back[0]?.status().problems.find(({ code }) => code === "voter-lost");
      if (problem !== undefined) return problem.message;
      await back[0]?.clock.sleep(50, { signal: signal() });
    }
  };
  match(
    await lost(),
    new RegExp(`^voter \`first\` at ${at} has been unreachable since .* UTC; one more failure would stop group`),
  );
  deepEqual(back[0]?.status().groups[0]?.votersConnected, 2);
});
