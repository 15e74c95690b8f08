import { scenario } from "../groups/nodes.ts";
import { anotherKeyGetsItsTurn, doneJobsMakeRoom } from "./backlogs.ts";
import { local, voter } from "./setup.ts";

local("16: a new key gets the next turn, although another has 100,000 jobs", (shop) =>
  anotherKeyGetsItsTurn(shop, 100_000),
);

scenario("28: new jobs find room after 5,000 jobs of 64 KB are done", async (nodes) => {
  const maxBytes = 64_000_000;
  await doneJobsMakeRoom(await voter(nodes, "ada", { maxBytes }), maxBytes, 5_000);
});
