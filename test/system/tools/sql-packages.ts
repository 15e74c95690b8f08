import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { MissingPeer } from "../../../bench/harness.ts";
import { npmPackage, type Program } from "../../../bench/installed.ts";
import { nodeOf } from "../../compat/package/nodes.ts";
import { withPackages } from "./python-checkers.ts";

/** Drizzle 1.0 is a release candidate. The trial "newest libraries" has the stable version. */
const DRIZZLE = "1.0.0-rc.6";
const NEWEST = ["@libsql/client", "knex", "typeorm"];
/** Prisma's command line downloads its engine from outside of npm. This is the engine of 7.10.1, as WebAssembly. */
const PRISMA = [
  "@prisma/adapter-libsql@7.10.1",
  "@prisma/schema-engine-wasm@8.1.0-1.d1b3f377ca835d73fd50954a5e22128b9ebdd6b8",
];
const PYTHON_MIGRATORS = [
  "alembic==1.20.1",
  "sqlalchemy==2.1.10",
  "sqlalchemy-libsql==0.2.0",
  "django==5.2.20",
  "django-libsql-backend==0.1.3",
];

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

/** Returns a `node_modules` with the stable Drizzle, MikroORM and Prisma's schema engine. @throws MissingPeer */
function findMigrationModules(): string {
  const others = ["@libsql/client", "@mikro-orm/core", "@mikro-orm/libsql"].map(newest);
  return join(npmPackage("drizzle-kit", "0.31.11", "drizzle-orm@0.45.4", ...others, ...PRISMA), "node_modules");
}

/** Installs what the migration tools need. MikroORM does not run on Node 20. @throws MissingPeer */
export function findMigrationTools(python: Program) {
  return {
    modules: findSqlModules(),
    migrationModules: findMigrationModules(),
    node: nodeOf("24.24.0"),
    python: withPackages(python, PYTHON_MIGRATORS),
  };
}
