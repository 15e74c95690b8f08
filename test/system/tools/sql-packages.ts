// The versions in the table of docs/guides/sql-tools.md.
import { join } from "node:path";
import { npmPackage, type Program } from "../../../bench/installed.ts";
import { withPackages } from "./python-checkers.ts";

const DRIZZLE = "1.0.0-rc.6";
const OTHERS = [`drizzle-orm@${DRIZZLE}`, "@libsql/client@0.18.0", "knex@3.3.0", "typeorm@1.1.0"];

/** Returns a `node_modules` with libsql's client and the ORMs. @throws MissingPeer */
export function findSqlModules(): string {
  return join(npmPackage("drizzle-kit", DRIZZLE, ...OTHERS), "node_modules");
}

/** Installs those too, and returns a Python that can import `libsql`. @throws MissingPeer */
export function findSqlTools(python: Program): Program {
  findSqlModules();
  return withPackages(python, ["libsql==0.1.11"]);
}
