import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../support/root.ts";
import { run } from "./run.ts";
import type { Trial } from "./trial.ts";

/** The libraries that mosaik has adapters for. Keyv 6 needs Node 22, so it has a separate trial. */
const LIBRARIES =
  /^(@bull-board\/.*|@fastify\/.*|cache-manager|drizzle-orm|express.*|fastify|hono|kysely|socket\.io(-[a-z]+)?)$/;

const TESTS = [
  "test/features/adapters",
  "test/features/adapters/bull-board.long.test.ts",
  "test/features/adapters/limit-stores.long.test.ts",
  "test/features/gateway/mounted.test.ts",
  "test/features/gateway/servers.test.ts",
  "test/features/http/servers.test.ts",
  "test/features/sqlite/orms.test.ts",
  "test/features/sqlite/transaction-handles.test.ts",
];

/** Runs the tests of the adapters and ORMs in a copy of this checkout, with the versions that a user would install today. */
export const NEWEST: Trial = {
  name: "newest libraries",
  async run({ folder, repository }) {
    const copy = join(folder, "newest");
    await run(folder, "git", ["clone", "--quiet", repository, copy]);
    const { devDependencies } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
    const names = Object.keys(devDependencies).filter((name) => LIBRARIES.test(name));
    const wanted = ["keyv@5", ...names.map((name) => `${name}@latest`)];
    await run(copy, "npm", ["install", "--save-dev", "--ignore-scripts", ...wanted]);
    console.log((await run(copy, "npm", ["ls", "--depth=0", "keyv", ...names])).stdout.trim());
    await run(copy, process.execPath, ["scripts/test.mjs", ...TESTS]);
  },
};
