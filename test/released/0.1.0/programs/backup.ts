// A program of the README of version 0.1.0. Later versions must compile and run it.
import { createReadStream, createWriteStream } from "node:fs";
import { rename } from "node:fs/promises";
import { pipeline } from "node:stream/promises";
import { type AnyMachine, type Group, Network } from "mosaik";

/** In the service, with the group that it has joined: at a signal, or once a night. */
export async function backUp(orders: Group<AnyMachine>, path: string): Promise<void> {
  await pipeline(orders.export(), createWriteStream(`${path}.part`)); // of one position; a hash at its end
  await rename(`${path}.part`, path);
}

/** Elsewhere, where no such group exists; with the service's own machine. */
export async function restore(Orders: AnyMachine, path: string): Promise<void> {
  const network = await Network.create("orders-restored", {
    secret: process.env["MOSAIK_SECRET"],
    dataDir: process.env["MOSAIK_DATA_DIR"],
  });
  const orders = network.groups.join("orders", { machine: Orders, expect: 1, from: createReadStream(path) });
  await orders.when.online(); // or it rejects, with `snapshot-refused`, and nothing was stored
  await network.close();
}
