// A throwing command or a rollback delays only the timers that it concerns.
import { deepEqual, equal } from "node:assert/strict";
import { type ApplyContext, defineMachine, type Group, setTimer } from "../../../../src/index.ts";
import { expectErrors, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";
import { NAMES, serviceOf } from "../outbox-kit.ts";

interface Build {
  version?: number;
  /** Adds the commands `askForReminder` and `remind`. */
  hasReminders?: boolean;
  isFixed?: boolean;
}

/** The id of a timer starts with its command. As in a careless application, `expire` gets all other ids. */
function orders({ version = 1, hasReminders = false, isFixed = false }: Build = {}) {
  type State = { fired: string[] };
  const set = (_state: State, ids: readonly string[], context: ApplyContext) => {
    for (const id of ids) setTimer(context, id, context.timeMs + 10_000);
  };
  const fire = (command: string) => (state: State, id: string) => {
    state.fired.push(`${command} ${id}`);
    if (id.includes("bug") && !isFixed) throw new Error("a bug");
  };
  const kinds = ["renew", ...(hasReminders ? ["remind"] : [])];
  return defineMachine("orders", {
    version,
    onTimer(id) {
      if (id.startsWith("unknown")) throw new Error("an unknown timer");
      return { [kinds.find((kind) => id.startsWith(kind)) ?? "expire"]: id } as never;
    },
    state: (): State => ({ fired: [] }),
    commands: {
      set,
      expire: fire("expire"),
      renew: fire("renew"),
      ...((hasReminders ? { askForReminder: set, remind: fire("remind") } : {}) as object),
    },
    queries: { fired: ({ fired }) => fired },
  });
}
type Orders = Group<ReturnType<typeof orders>>;

function deployerOf(nodes: Nodes, expect: number) {
  const service = serviceOf(nodes, expect);
  return async (name: string, build?: Build) => (await service.deploy(name, orders(build))) as unknown as Orders;
}

const idsOf = (prefix: string, count: number) => Array.from({ length: count }, (_, at) => `${prefix}/${at}`);
const firedOn = async (group: Orders) => (await group.query("fired")).result;
const codesOf = (nodes: Nodes, name: string) => Array.from(nodes.network(name).status().problems, ({ code }) => code);

scenario("timers whose command throws go last, are reported as late, and fire after a fix", async (nodes) => {
  const deploy = deployerOf(nodes, 1);
  const group = await deploy("ada");
  await group.execute({ set: [...idsOf("renew/bug", 1_500), ...idsOf("unknown", 1_000), ...idsOf("order", 500)] });
  await nodes.sleep(10_500);
  equal((await firedOn(group)).length, 500);
  await expectProblem(
    nodes,
    "ada",
    "timers-late",
    /timer "renew\/bug\/\d+" .* 10 s late, because its command has thrown/,
  );
  await expectResolved(nodes, "ada", "timers-late");
  await group.compact();
  equal((await firedOn(await deploy("ada", { isFixed: true }))).length, 2_000);
});

scenario("the successes of one command do not let a different one throw many times in a row", async (nodes) => {
  const group = await deployerOf(nodes, 1)("ada");
  const { position } = await group.execute({ set: [...idsOf("order", 600), ...idsOf("renew/bug", 300)] });
  await group.when.reaches(position + 601, { timeoutMs: 20_000 });
  await nodes.sleep(5);
  equal(group.position, position + 601);
});

scenario("one timer that throws hardly slows the other timers of its command", async (nodes) => {
  const deploy = deployerOf(nodes, 3);
  const [group] = (await Promise.all(NAMES.map((name) => deploy(name)))) as [Orders];
  const ids = idsOf("renew", 2_000);
  await group.execute({ set: ["renew/bug", ...ids] });
  await nodes.sleep(11_000);
  deepEqual(
    await firedOn(group),
    ids.map((id) => `renew ${id}`),
  );
});

scenario("timers that came due during an outage are not reported as late", async (nodes) => {
  const deploy = deployerOf(nodes, 1);
  const late = () => nodes.log.filter(({ message }) => /s late/.test(message));
  await (await deploy("ada")).execute({ set: ["unknown", ...idsOf("order", 300)] });
  await nodes.network("ada").close();
  await nodes.sleep(60_000);
  equal((await firedOn(await deploy("ada"))).length, 300);
  await nodes.sleep(20_000);
  deepEqual([late(), codesOf(nodes, "ada")], [[], ["timer-failed"]]);
});

async function rollBack(nodes: Nodes, build: Build) {
  const deploy = deployerOf(nodes, 1);
  const newer = await deploy("ada", { hasReminders: true });
  await newer.execute({ askForReminder: ["remind/pizza"] } as never);
  await newer.compact();
  const group = await deploy("ada", build);
  await group.execute({ set: ["order/soup"] });
  await nodes.sleep(15_000);
  return { deploy, group };
}

scenario("a rolled-back leader holds the timers of its snapshot, and fires the others", async (nodes) => {
  const { deploy, group } = await rollBack(nodes, {});
  deepEqual(await firedOn(group), ["expire order/soup"]);
  const message = /holds timer "remind\/pizza" .* lacks command `askForReminder`.* roll forward .* increase `version`/;
  await expectProblem(nodes, "ada", "timers-held", message);
  await nodes.sleep(30_000);
  deepEqual(codesOf(nodes, "ada"), ["timers-held"]);
  deepEqual(await firedOn(await deploy("ada", { hasReminders: true })), ["expire order/soup", "remind remind/pizza"]);
});

scenario("a build with a higher version holds no timers", async (nodes) => {
  const { group } = await rollBack(nodes, { version: 2 });
  deepEqual([await firedOn(group), codesOf(nodes, "ada")], [["expire remind/pizza", "expire order/soup"], []]);
});

scenario("a leader that has the command fires the timers that a rolled-back one has held", async (nodes) => {
  const deploy = deployerOf(nodes, 3);
  const groups = await Promise.all(NAMES.map((name) => deploy(name, { hasReminders: true })));
  await groups[0]?.executeMany([{ remind: "first use" }, { askForReminder: ["remind/pizza"] }] as never);
  await groups[0]?.compact();
  const rolledBack = await deploy("ada");
  await rolledBack.transferLeadership(nodes.network("ada").peerId);
  await expectProblem(nodes, "ada", "timers-held", /"remind\/pizza"/);
  await rolledBack.transferLeadership();
  await expectResolved(nodes, "ada", "timers-held");
  await nodes.sleep(1_000);
  deepEqual(await firedOn(groups[1] as Orders), ["remind first use", "remind remind/pizza"]);
  const halts = nodes.log.filter(({ node, message }) => node === "ada" && /has command `remind`/.test(message));
  expectErrors(nodes, ...halts.map(({ message }) => message));
});
