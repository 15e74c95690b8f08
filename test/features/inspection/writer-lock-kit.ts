/** A database on three nodes, and a transaction that keeps its writer lock. */
import type { Database } from "../../../src/sqlite/index.ts";
import { openDatabase } from "../../compat/builds/builds.ts";
import type { NodeOptions, Nodes } from "../../support/groups/nodes.ts";
import { NETWORK_SECRET } from "./status-kit.ts";

export const INSERT = "INSERT INTO sales VALUES ('tea')";

export async function startSales(nodes: Nodes, optionsOf: (name: string) => NodeOptions = () => ({}), secret?: string) {
  const join = async (nodeName: string): Promise<Database> => {
    const network = await nodes.start(nodeName, { nodeName, secret: NETWORK_SECRET, ...optionsOf(nodeName) });
    return openDatabase(network, "sales", { expect: 3, secret, migrations: ["CREATE TABLE sales (item)"] });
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
