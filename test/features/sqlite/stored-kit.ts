/** A database that a release stores, and that today's code opens once all members have stopped. It needs the git history. */
import type { Database } from "../../../src/sqlite/index.ts";
import type { DatabaseOptions } from "../../../src/sqlite/types.ts";
import { type Build, CURRENT, openDatabase } from "../../compat/builds/builds.ts";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import type { Nodes } from "../../support/groups/nodes.ts";

export const NAMES = ["ada", "bob", "cyd"] as const;

/** Three nodes that keep their disks from one start to the next. */
export function clusterOf(nodes: Nodes) {
  const disks = new Map<string, FileDisk>(NAMES.map((name) => [name, new FileDisk(nodes.world.random.fork(name))]));
  const start = async (name: string, build: Build = CURRENT) => {
    if (nodes.has(name)) await nodes.network(name).close();
    return nodes.start(name, { disk: disks.get(name), create: build.createNode });
  };
  return {
    start,
    /** Kills all nodes, and opens the database on these. */
    async open(build: Build, options: Partial<DatabaseOptions>, names: readonly string[] = NAMES) {
      for (const name of NAMES) if (nodes.has(name)) nodes.kill(name);
      const dbs: Database[] = [];
      for (const name of names)
        dbs.push(openDatabase(await start(name, build), "shop", { expect: 3, ...options } as DatabaseOptions));
      await Promise.all(dbs.map((db) => db.when.online()));
      return dbs as [Database, Database, Database];
    },
  };
}
