// package.json names Drizzle only in `peerDependenciesMeta`. pnpm and Yarn take that for any version, and npm ignores it. With a range in
// `peerDependencies`, even `*`, `npm ci --omit=dev` would install an application's development copy.
import { existsSync, mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../support/root.ts";
import { pnpm } from "./managers.ts";
import { run } from "./run.ts";
import type { Given, Trial } from "./trial.ts";

const PRERELEASE = { "drizzle-orm": "1.0.0-rc.6" };
/** It compiles only if `drizzleOf` has its types. */
const PROGRAM = `
import { sqliteTable, text } from "drizzle-orm/sqlite-core";
import { drizzle } from "drizzle-orm/sqlite-proxy";
import { type Database, drizzleOf } from "mosaik/sqlite";
declare const db: Database;
// @ts-expect-error: the table has no such column
drizzleOf(drizzle, db).insert(sqliteTable("items", { name: text() })).values({ nope: 1 });
`;

function createProject({ folder, pack }: Given, devDependencies: object): string {
  const project = mkdtempSync(join(folder, "peers-"));
  const manifest = { private: true, type: "module", dependencies: { mosaik: `file:${pack}` }, devDependencies };
  writeFileSync(join(project, "package.json"), JSON.stringify(manifest));
  const settings = {
    storeDir: join(folder, "peers-store"),
    enableGlobalVirtualStore: true,
    strictPeerDependencies: true,
  };
  writeFileSync(join(project, "pnpm-workspace.yaml"), JSON.stringify(settings));
  return project;
}

async function installWithPnpm(project: string): Promise<void> {
  const [node, program] = pnpm();
  // In CI, pnpm turns its global store off.
  await run(project, node, [program, "install"], { CI: undefined });
}

export const OPTIONAL_PEERS: readonly Trial[] = [
  {
    name: "optional peers, with pnpm's global store",
    async run(given) {
      await installWithPnpm(createProject(given, PRERELEASE));
      const project = createProject(given, { "drizzle-orm": "0.45.4", "@types/node": "20.19.43" });
      await installWithPnpm(project);
      writeFileSync(join(project, "main.ts"), PROGRAM);
      const options = ["--strict", "--noEmit", "--skipLibCheck", "--module", "nodenext", "--types", "node"];
      await run(project, process.execPath, [join(ROOT, "node_modules/typescript-7/bin/tsc"), ...options, "main.ts"]);
    },
  },
  {
    name: "optional peers, with npm and a prerelease",
    async run(given) {
      const project = createProject(given, PRERELEASE);
      await run(project, "npm", ["install", "--omit=dev", "--no-audit"]);
      if (existsSync(join(project, "node_modules", "drizzle-orm")))
        throw new Error("npm has installed Drizzle for production");
    },
  },
];
