import { createServer } from "node:http";
import { handler } from "../../../src/http/index.ts";
import { defineMap, Network } from "../../../src/index.ts";

// A node of the drill: it counts in a map all the time, serves its metrics, and gives its log and its count to its parent.

/** What a node tells its parent. */
export type Told =
  | {
      readonly type: "log";
      readonly level: string;
      /** The code of the problem that the line is about. */
      readonly problem: string | undefined;
      readonly message: string;
      readonly atMs: number;
    }
  | { readonly type: "ready" }
  /** The group acknowledged one more write of this node. */
  | { readonly type: "written" }
  /** The writes of each node, as this one sees them. */
  | { readonly type: "counts"; readonly counts: Readonly<Record<string, number>> };

export interface NodeOptions {
  readonly nodeName: string;
  readonly listen: string;
  readonly bootstrap: string;
  readonly dataDir: string;
  readonly metricsPort: number;
}

const WRITE_EVERY_MS = 50;
/** A full disk is noticed once the log needs more of it. */
const NOTE = "x".repeat(8_192);

const { metricsPort, ...options } = JSON.parse(process.argv[2] ?? "{}") as NodeOptions;
const tell = (told: Told): void => void process.send?.(told);
const log = (level: string) => (fields: { readonly problem?: string }, message: string) => {
  tell({ type: "log", level, problem: fields.problem, message, atMs: Date.now() });
};
const logger = { debug() {}, info: log("info"), warn: log("warn"), error: log("error") };
const network = await Network.create("shop", { ...options, secret: process.env["MOSAIK_SECRET"], logger });
createServer(handler(network)).listen(metricsPort, "127.0.0.1");
const stock = network.collections.join("stock", { expect: 5 });
const counts = stock.collection(defineMap<string, number>("counts"));
const notes = stock.collection(defineMap<string, string>("notes"));

let isCounting = true;
async function count(): Promise<void> {
  while (isCounting) {
    await counts.increment(options.nodeName, 1, { timeoutMs: 2_000 }).then(
      () => tell({ type: "written" }),
      () => undefined, // Without a majority this fails, as it should.
    );
    notes.set(options.nodeName, NOTE, { timeoutMs: 2_000 }).catch(() => undefined);
    await new Promise((resolve) => setTimeout(resolve, WRITE_EVERY_MS));
  }
}

process.on("disconnect", () => process.exit());
process.on("message", async (order: "pause" | "go on" | "count") => {
  if (order === "count") {
    await stock.sync();
    return tell({ type: "counts", counts: Object.fromEntries(counts.entries()) });
  }
  const wasCounting = isCounting;
  isCounting = order === "go on";
  if (isCounting && !wasCounting) void count();
});
await network.when.ready();
void count();
tell({ type: "ready" });
