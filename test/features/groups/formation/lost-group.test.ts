// How `mosaik status` presents this problem is tested in test/features/inspection/fleet.test.ts.
import { hashBytes } from "../../../../src/identity/index.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { expectProblem, expectResolved } from "../../../support/groups/problem-kit.ts";

scenario("a group is lost while its last member is down, but not while that node runs without it", async (nodes) => {
  const options = { identitySeed: hashBytes("ada"), nodeName: "ada" };
  await nodes.start("gateway");
  await nodes.join(["ada"], { expect: 1 }, options);
  await nodes.sleep(5_000);
  for (let crashes = 0; crashes < 2; crashes++) {
    nodes.kill("ada");
    await expectProblem(
      nodes,
      "gateway",
      "group-lost",
      /^group \w{10} has no reachable member: the last one, `ada` .* Restart/,
    );
    await nodes.start("ada", options);
    await expectResolved(nodes, "gateway", "group-lost", 3_000);
  }
});
