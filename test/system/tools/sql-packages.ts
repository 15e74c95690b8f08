import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { MissingPeer } from "../../../bench/harness.ts";
import { npmPackage, type Program } from "../../../bench/installed.ts";
import { withPackages } from "./python-checkers.ts";

/** Drizzle 1.0 is a release candidate. The trial "newest libraries" has the stable version. */
const DRIZZLE = "1.0.0-rc.6";
const NEWEST = ["@libsql/client", "knex", "typeorm"];

/** Returns `name@version` with the exact version, so that a cached installation of an older one is not used. */
function newest(name: string): string {
  const { status, stdout } = spawnSync("npm", ["view", name, "dist-tags.latest", "--loglevel=error"], {
    encoding: "utf8",
  });
  if (status !== 0) throw new MissingPeer(`the npm package ${name} is unavailable`);
  return `${name}@${stdout.trim()}`;
}

/** Returns a `node_modules` with libsql's client and the ORMs. @throws MissingPeer */
export function findSqlModules(): string {
  return join(npmPackage("drizzle-kit", DRIZZLE, `drizzle-orm@${DRIZZLE}`, ...NEWEST.map(newest)), "node_modules");
}

/** Installs those too, and returns a Python that can import `libsql`. @throws MissingPeer */
export function findSqlTools(python: Program): Program {
  findSqlModules();
  return withPackages(python, ["libsql==0.1.11"]);
}
