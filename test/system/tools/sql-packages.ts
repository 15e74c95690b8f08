import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { MissingPeer } from "../../../bench/harness.ts";
import { npmPackage, type Program } from "../../../bench/installed.ts";
import { nodeOf } from "../../compat/package/nodes.ts";
import { withPackages } from "./python-checkers.ts";

/** Drizzle 1.0 is a release candidate. The trial "newest libraries" has the stable version. */
const DRIZZLE = "1.0.0-rc.6";
const NODE = "24.24.0";
const NEWEST = ["@libsql/client", "knex", "typeorm"];
/** Prisma's command line downloads its engine from outside of npm. This is the engine of 7.10.1, as WebAssembly. */
const PRISMA = [
  "@prisma/adapter-libsql@7.10.1",
  "@prisma/schema-engine-wasm@8.1.0-1.d1b3f377ca835d73fd50954a5e22128b9ebdd6b8",
];
const PYTHON = ["libsql==0.1.11", "alembic==1.20.1", "sqlalchemy==2.1.10", "sqlalchemy-libsql==0.2.0"];

/** Returns `name@version` with the exact version, so that a cached installation of an older one is not used. */
function newest(name: string): string {
  const { status, stdout } = spawnSync("npm", ["view", name, "dist-tags.latest", "--loglevel=error"], {
    encoding: "utf8",
  });
  if (status !== 0) throw new MissingPeer(`the npm package ${name} is unavailable`);
  return `${name}@${stdout.trim()}`;
}

/** Packages that must have one version. They are not published at the same moment, so the oldest of their newest counts. */
function family(...names: string[]): string[] {
  const [version] = names
    .map((name) => versionOf(newest(name)))
    .sort((a, b) => a.localeCompare(b, "en", { numeric: true }));
  return names.map((name) => `${name}@${version}`);
}

/** Returns a `node_modules` with libsql's client and the ORMs. @throws MissingPeer */
export function findSqlModules(): string {
  return join(npmPackage("drizzle-kit", DRIZZLE, `drizzle-orm@${DRIZZLE}`, ...NEWEST.map(newest)), "node_modules");
}

/** Installs those too, and returns a Python that can import `libsql`. @throws MissingPeer */
export function findSqlTools(python: Program): Program {
  findSqlModules();
  return withPackages(python, PYTHON);
}

/** Returns a `node_modules` with the stable Drizzle, MikroORM and Prisma's schema engine. @throws MissingPeer */
function findMigrationModules(): string {
  const others = [newest("@libsql/client"), ...family("@mikro-orm/core", "@mikro-orm/libsql")];
  return join(npmPackage("drizzle-kit", "0.31.11", "drizzle-orm@0.45.4", ...others, ...PRISMA), "node_modules");
}

/** Installs what the migration tools need. MikroORM does not run on Node 20. @throws MissingPeer */
export function findMigrationTools(python: Program) {
  return {
    modules: findSqlModules(),
    migrationModules: findMigrationModules(),
    node: nodeOf(NODE),
    python: withPackages(python, PYTHON),
  };
}

/** Returns a `node_modules` with the oldest TypeORM that the manual names, and the libraries that `findSqlModules` lacks. @throws MissingPeer */
function findOtherModules(): string {
  const others = [
    ...["drizzle-orm", "kysely"].map(newest),
    ...family("@mikro-orm/core", "@mikro-orm/libsql", "@mikro-orm/sqlite"),
    ...family("@prisma/client", "prisma", "@prisma/adapter-libsql", "@prisma/adapter-better-sqlite3"),
  ];
  return join(npmPackage("typeorm", "0.3.31", ...others), "node_modules");
}

/** @throws MissingPeer */
export function findTypeorms(): { name: string; modules: string }[] {
  return [
    { name: "TypeORM 1", modules: findSqlModules() },
    { name: "TypeORM 0.3", modules: findOtherModules() },
  ];
}

/** Installs every driver that the manual names, and the usual SQLite drivers. Those need a newer Node than 20. @throws MissingPeer */
export function findDrivers(python: Program) {
  const nativeModules = join(
    npmPackage("sqlite3", versionOf(newest("sqlite3")), newest("better-sqlite3")),
    "node_modules",
  );
  compileSqlite3(nativeModules);
  return {
    modules: findSqlModules(),
    otherModules: findOtherModules(),
    nativeModules,
    node: nodeOf(NODE),
    python: withPackages(python, PYTHON),
  };
}

const versionOf = (spec: string): string => spec.slice(spec.lastIndexOf("@") + 1);

/** `sqlite3` has no binary in npm, and Debian's is linked to Debian's Node. Without optimization, it compiles in seconds instead of minutes. */
function compileSqlite3(modules: string): void {
  const cwd = join(modules, "sqlite3/build");
  if (existsSync(join(cwd, "node_sqlite3.node"))) return;
  mkdirSync(cwd, { recursive: true });
  const run = (command: string, ...args: string[]): void => {
    if (spawnSync(command, args, { cwd, stdio: ["ignore", 2, 2] }).status !== 0)
      throw new MissingPeer(`the npm package sqlite3 cannot be built, because ${command} failed`);
  };
  const filesIn = (folder: string, suffix: string): string[] =>
    readdirSync(join(cwd, folder)).flatMap((name) => (name.endsWith(suffix) ? [join(folder, name)] : []));
  const headers = [".", join(modules, "node-addon-api"), join(dirname(process.execPath), "../include/node")];
  const flags = ["-O0", "-w", "-fPIC", "-DNAPI_DISABLE_CPP_EXCEPTIONS", ...headers.map((folder) => `-I${folder}`)];
  run("tar", "--strip-components=1", "-xf", ...filesIn("../deps", ".tar.gz"));
  run("cc", ...flags, "-fvisibility=hidden", "-c", "sqlite3.c");
  run("c++", ...flags, "-shared", "-o", "node_sqlite3.node", "sqlite3.o", ...filesIn("../src", ".cc"));
}
