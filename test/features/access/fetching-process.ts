// Begins to fetch the keys of a silent issuer, and waits until its input ends. It fails if the fetch then keeps it alive.
import { once } from "node:events";
import { jwtValidator } from "../../../src/tickets/index.ts";

void jwtValidator({ issuer: `${process.argv[2]}`, claims: {} })
  .prepare?.()
  .catch(() => {});
await once(process.stdin.resume(), "end");
const holding = process.getActiveResourcesInfo().filter((type) => /^(Timeout|TCP)/.test(type));
if (holding.length > 0) throw new Error(`kept alive by ${holding.join(", ")}`);
