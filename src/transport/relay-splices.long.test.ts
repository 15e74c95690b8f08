import { choppy, makeTlsBench, memoryBench } from "../../test/features/transport/benches.ts";
import { throughRelay } from "../../test/features/transport/circuit-conformance.ts";
import { connectionConformance } from "../../test/features/transport/conformance.ts";
import { VirtualWorld } from "../env/index.ts";

connectionConformance("tls, through a relay", () => throughRelay(makeTlsBench()));
connectionConformance("memory, through a relay", () => {
  const world = new VirtualWorld({ seed: 3 });
  return throughRelay(memoryBench(world.env("all"), (story) => world.run(story), choppy(world.random.fork("wire"))));
});
