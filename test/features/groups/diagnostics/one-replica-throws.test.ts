import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { NetworkHealth } from "../../../../src/http/health.ts";
import { type AnyMachine, defineClassMachine, defineMachine, type Group } from "../../../../src/index.ts";
import { expectErrors, type Nodes, scenario } from "../../../support/groups/nodes.ts";

const ERROR = new Error("no tax rate for customer 42");

function bill(state: { total: number }, isFaulty: boolean): void {
  if (isFaulty) throw ERROR;
  state.total++;
}

const plain = (isFaulty: boolean) =>
  defineMachine("bills", { state: () => ({ total: 0 }), commands: { bill: (state) => bill(state, isFaulty) } });

function withoutSnapshots(isFaulty: boolean) {
  class Bills {
    total = 0;
    apply(_command: "bill"): void {
      bill(this, isFaulty);
    }
    query(): number {
      return this.total;
    }
  }
  return defineClassMachine("bills", () => new Bills(), { commands: "unnamed" });
}

/** Runs a command that throws only on `cyd`, and checks that only its log has the error. */
async function throwOnCyd(nodes: Nodes, build: (isFaulty: boolean) => AnyMachine): Promise<NetworkHealth> {
  const groups = [];
  for (const name of ["ada", "bob", "cyd"]) {
    const network = await nodes.start(name);
    groups.push(network.groups.join("bills", { expect: 3, machine: build(name === "cyd") }));
  }
  const cyd = nodes.network("cyd");
  await cyd.when.ready();
  const health = NetworkHealth.of(cyd);
  const ada = groups[0] as unknown as Group<ReturnType<typeof plain>>;
  await ada.transferLeadership(nodes.network("ada").peerId);
  await ada.execute("bill");
  await nodes.sleep(70_000);
  const logged = nodes.log.filter(({ fields }) => fields["cause"] === ERROR);
  deepEqual(
    logged.map(({ node, fields }) => [node, fields["group"], fields["position"]]),
    [["cyd", "bills", 1]],
  );
  match(logged[0]?.message ?? "", /threw on this member, but took effect on a different member/);
  doesNotMatch(JSON.stringify(cyd.status()), /customer/);
  return health;
}

scenario("a member that copies the state logs the error of its command", async (nodes) => {
  const health = await throwOnCyd(nodes, plain);
  deepEqual(health.obstacles(["bills"]), []);
});

scenario("a member that halts logs the error of its command, and its probe reports the halt", async (nodes) => {
  const health = await throwOnCyd(nodes, withoutSnapshots);
  const halted = ["group bills has halted on this node: see its log"];
  deepEqual([health.obstacles(["bills"]), health.offline], [halted, halted]);
  deepEqual([health.obstacles([]), health.ends], [[], []]);
  const { problems } = nodes.network("cyd").status();
  equal(problems.map(({ code }) => code).join(), "ended");
  match(problems[0]?.message ?? "", /Its log has the error$/);
  expectErrors(
    nodes,
    "the state machine failed. This member still stores the log and votes, but cannot serve requests",
  );
});
