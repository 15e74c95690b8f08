// A program of the README of version 0.1.0. Later versions must compile and run it.
import { Network } from "mosaik";

const network = await Network.create("orders", {
  secret: process.env["MOSAIK_SECRET"],
  listen: "0.0.0.0:7000",
  bootstrap: process.env["MOSAIK_BOOTSTRAP"], // "orders-0:7000,orders-1:7000,orders-2:7000"
  dataDir: process.env["MOSAIK_DATA_DIR"], // "/var/lib/orders"
});
process.once("SIGTERM", () => void network.close()); // hands leadership over, and keeps the membership
