import { pathToFileURL } from "node:url";
import type * as Mosaik from "../../../src/index.ts";
import { ledgerOf } from "../../compat/upgrade/ledger.ts";

// A member of the service, as its users write it. It says when it is ready, and closes on SIGTERM.

const { build = "", dataDir } = JSON.parse(process.env["SERVICE"] ?? "{}") as { build?: string; dataDir?: string };
const mosaik: typeof Mosaik = await import(pathToFileURL(build).href);

const network = await mosaik.Network.create("orders", {
  secret: "a secret of the service's own",
  listen: "0.0.0.0:4000",
  bootstrap: "orders:4000",
  dataDir,
  logger: false,
});
process.once("SIGTERM", () => void network.close().then(() => process.exit()));
// The process ends when its parent is killed.
process.once("disconnect", () => process.exit());
network.groups.join("ledger", { expect: 3, machine: ledgerOf(mosaik, false) });
await network.when.ready();
process.send?.("ready");
