// A program of the README of version 0.1.0. Later versions must compile and run it.
import { defineMachine, MosaikError, Network } from "mosaik";

// The service's own: import it from there.
const Orders = defineMachine("orders", {
  state: () => ({ orders: [] as string[] }),
  commands: { place: (book, order: string) => book.orders.push(order) },
});

const network = await Network.create("orders", {
  secret: process.env["MOSAIK_SECRET"],
  listen: "0.0.0.0:7000",
  bootstrap: process.env["MOSAIK_BOOTSTRAP"],
  dataDir: process.env["MOSAIK_DATA_DIR"],
});
const orders = network.groups.join("orders", { machine: Orders, expect: 3 });
try {
  await orders.recover({ acceptDataLoss: true });
  await orders.when.online(); // alone; other members join, and get votes
} catch (error) {
  if (!MosaikError.is(error, "recover-refused")) throw error;
  console.error(error.details.reason, error.details.peers); // "newer-log": recover there instead
} finally {
  await network.close(); // then start the service again
}
