import { Global, Inject, Module, type OnApplicationShutdown } from "@nestjs/common";
import { Network } from "mosaik";
import { defineDatabase, openDatabase } from "mosaik/sqlite";

export const NETWORK = Symbol("network");
export const DATABASE = Symbol("database");

const Orders = defineDatabase("orders", {
  migrations: ["CREATE TABLE orders (id TEXT PRIMARY KEY, item TEXT NOT NULL, status TEXT NOT NULL)"],
});

@Global()
@Module({
  providers: [
    { provide: NETWORK, useFactory: () => Network.fromEnv("shop") },
    { provide: DATABASE, inject: [NETWORK], useFactory: (network: Network) => openDatabase(network, Orders) },
  ],
  exports: [NETWORK, DATABASE],
})
export class MosaikModule implements OnApplicationShutdown {
  constructor(@Inject(NETWORK) private readonly network: Network) {}

  onApplicationShutdown() {
    return this.network.close(); // after the HTTP server, because the last requests need the node
  }
}
