import { deepEqual, match, ok } from "node:assert/strict";
import { statusText } from "../../../src/cli/commands/status-text.ts";
import { THIS_CODE } from "../../../src/groups/api/group-registry.ts";
import { defineMachine } from "../../../src/groups/index.ts";
import { hashBytes, Identity, Secret, UniqueId } from "../../../src/identity/index.ts";
import { clusterStatusOf, InspectionClient, Surveyor } from "../../../src/inspection/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import { scenario } from "../../support/groups/nodes.ts";

const NAMES = ["ada", "bob", "cyd"];
const SECRET = "a secret that is long enough";

scenario("the status predicts an idle group's version switch, and each member logs it once", async (nodes) => {
  const disks = new Map(NAMES.map((name) => [name, new SimDisk(name, nodes.world.random.fork(name))]));
  const start = async (name: string, version: number): Promise<void> => {
    const machine = defineMachine("tally", { version, state: () => ({}), commands: { touch: () => 0 } });
    const network = await nodes.start(name, {
      disk: disks.get(name) as SimDisk,
      secret: SECRET,
      nodeName: name,
      code: { ...THIS_CODE, settleMs: 100_000 },
    });
    network.groups.join("tally", { machine, expect: 3 });
    await nodes.sleep(15_000);
  };
  const upgrade = async (name: string): Promise<void> => {
    await nodes.network(name).close();
    await start(name, 2);
  };
  const env = nodes.world.env("client");
  const identity = Identity.fromSeed(hashBytes("client"));
  const transport = nodes.wire.transport({ env, identity, address: "10.9.9.9:1" });
  const inspector = new InspectionClient({
    env,
    identity,
    transport,
    network: UniqueId.from("test"),
    secrets: [new Secret(SECRET)],
  });
  const surveyor = new Surveyor({ env, inspector, addresses: ["10.0.0.1:7000"], graceMs: 1_500, timeoutMs: 5_000 });
  const status = async () => clusterStatusOf(await surveyor.poll());
  const text = async (): Promise<string> => statusText("test", await status(), env.clock.wallMs());
  const logged = (): string[] =>
    nodes.log.filter(({ message }) => message.includes("from version 1 to version 2")).map(({ level }) => level);

  for (const name of NAMES) await start(name, 1);
  match(await text(), /VERSION\ntally .* 1$/m);
  await upgrade("ada");
  match(await text(), / 1 \(2 waits for bob, cyd\)$/m);
  await upgrade("bob");
  await upgrade("cyd");
  match(await text(), / 1 \(switches to 2 in \d\d s\)$/m);
  const inMs = (await status()).groups[0]?.pendingVersion?.inMs;
  ok(typeof inMs === "number");
  await nodes.sleep(inMs - 2_000);
  deepEqual(logged(), []);
  await nodes.sleep(7_000);
  deepEqual(logged(), ["info", "info", "info"]);
  await upgrade("ada");
  match(await text(), /^tally .* 2$/m);
  deepEqual(logged(), ["info", "info", "info"]);
  await inspector.close();
});
