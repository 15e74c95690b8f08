/** A database on three nodes, and a transaction that keeps its writer lock. */
import { type Database, openDatabase } from "../../../src/sqlite/index.ts";
import type { NodeOptions, Nodes } from "../../support/groups/nodes.ts";
import { NETWORK_SECRET } from "./status-kit.ts";

export const INSERT = "INSERT INTO sales VALUES ('tea')";

/** @param releaseOf - the code of a node that runs a different release */
export async function startSales(
  nodes: Nodes,
  releaseOf: (name: string) => (NodeOptions & { readonly open: typeof openDatabase }) | undefined = () => undefined,
  secret?: string,
) {
  const join = async (nodeName: string): Promise<Database> => {
    const { open = openDatabase, ...options } = releaseOf(nodeName) ?? {};
    const network = await nodes.start(nodeName, { nodeName, secret: NETWORK_SECRET, ...options });
    return open(network, "sales", { expect: 3, secret, migrations: ["CREATE TABLE sales (item)"] });
  };
  const dbs = { ada: await join("ada"), bob: await join("bob"), cyd: await join("cyd") };
  await Promise.all(Object.values(dbs).map((db) => db.when.online()));
  return dbs;
}

/** @returns a function that commits the transaction */
export async function holdLock(nodes: Nodes, db: Database): Promise<() => Promise<unknown>> {
  const connection = db.connect();
  await connection.query("BEGIN");
  let isOpen = true;
  const keepBusy = async (): Promise<void> => {
    for (; isOpen; await nodes.sleep(1_000)) await connection.query(INSERT);
  };
  keepBusy().catch(() => undefined);
  return () => {
    isOpen = false;
    return connection.query("COMMIT");
  };
}
