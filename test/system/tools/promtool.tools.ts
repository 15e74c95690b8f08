import { equal } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { defineLocks, defineMachine, defineService, defineStream, Network } from "../../../src/index.ts";
import { ROOT } from "../../support/root.ts";
import { tool } from "./programs.ts";

const DEADLINE_MS = 20_000;
const Counter = defineMachine("counter", {
  state: () => ({ value: 0 }),
  commands: { add: (state, by: number) => (state.value += by) },
});

it("promtool finds nothing wrong with the alert rules, and their tests pass", () => {
  const folder = join(ROOT, "observability");
  for (const args of [
    ["check", "rules", "mosaik.rules.yml"],
    ["test", "rules", "mosaik.rules.test.yml"],
  ]) {
    const { status, stdout, stderr } = spawnSync(tool("promtool").path, args, { cwd: folder, encoding: "utf8" });
    equal(status, 0, `${stdout}${stderr}`);
  }
});

it("promtool finds nothing wrong with the metrics of a node that has a group, a stream and a service", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "mosaik-promtool-"));
  const network = await Network.create("tools", { listen: "127.0.0.1:0", logger: false, dataDir });
  try {
    const group = network.groups.join('a "group"', { machine: Counter, expect: 1 });
    const locks = network.collections.join("collections", { expect: 1 }).collection(defineLocks('some "locks"'));
    await locks.acquire("one", { signal: AbortSignal.timeout(DEADLINE_MS) });
    network.streams.produce(defineStream<string>("words"));
    network.streams.consume(defineStream<string>("others"));
    const Quote = defineService<number>('a "service"');
    network.services.serve(Quote, () => {});
    await network.services.connect(Quote).call(1);
    await group.execute({ add: 1 }, { signal: AbortSignal.timeout(DEADLINE_MS) });
    const { stdout, stderr } = spawnSync(tool("promtool").path, ["check", "metrics"], {
      encoding: "utf8",
      input: network.metrics(),
      timeout: DEADLINE_MS,
    });
    equal(`${stdout}${stderr}`, "");
  } finally {
    await network.close();
    rmSync(dataDir, { recursive: true, force: true });
  }
});
