import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { closeCluster, type MemberKind, makeCluster, rolesOf } from "./cluster.ts";
import type { Route } from "./delay.ts";
import type { Hosts, Part } from "./hosts.ts";

const MEMBERS = 3;

export interface DatabaseCluster {
  readonly members: readonly Part[];
  readonly leader: Part;
  readonly followers: readonly Part[];
  stop(): Promise<void>;
}

/** Starts the three members of a database, each with a process and a temporary folder. */
export async function startDatabase(hosts: Hosts, kind: MemberKind, route?: Route): Promise<DatabaseCluster> {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-bench-"));
  const removeFolder = (): void => rmSync(folder, { recursive: true, force: true, maxRetries: 10 });
  try {
    const kindOf = (number: number) => ({ ...kind, options: { dataDir: join(folder, `member-${number}`) } });
    const cluster = await makeCluster(hosts.places(MEMBERS, "processes"), kindOf, route);
    const stop = (): Promise<void> => closeCluster(cluster).finally(removeFolder);
    return { members: cluster.members, ...(await rolesOf(cluster)), stop };
  } catch (error) {
    removeFolder();
    throw error;
  }
}
