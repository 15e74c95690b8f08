import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join as joinPath } from "node:path";
import { type CollectionGroup, Network } from "../../../src/index.ts";

/** A node, and its member of the common group. */
export interface PairNode {
  readonly network: Network;
  readonly group: CollectionGroup;
}

/** Two nodes on loopback with one group, and the HTTP servers of a test. */
export class Pair implements AsyncDisposable {
  readonly #servers: Server[] = [];
  readonly #folder: string;
  readonly first: PairNode;
  readonly second: PairNode;

  private constructor(folder: string, first: PairNode, second: PairNode) {
    this.#folder = folder;
    this.first = first;
    this.second = second;
  }

  /** The nodes have disks. So one that closes keeps its vote, and the other has no majority. */
  static async open(): Promise<Pair> {
    const folder = mkdtempSync(joinPath(tmpdir(), "mosaik-adapters-"));
    const options = { secret: "a secret for two nodes", listen: "127.0.0.1:0", logger: false } as const;
    const start = async (name: string, bootstrap: readonly string[]): Promise<PairNode> => {
      const dataDir = joinPath(folder, name);
      const network = await Network.create("adapters", { ...options, dataDir, bootstrap });
      return { network, group: network.collections.join("web", { expect: 2 }) };
    };
    const first = await start("first", []);
    const pair = new Pair(folder, first, await start("second", first.network.status().addresses));
    await Promise.all([pair.first.group.when.online(), pair.second.group.when.online()]);
    return pair;
  }

  /** Serves requests on loopback. Gives the URL of the server. */
  async serve(listener: RequestListener | Server): Promise<string> {
    const server = typeof listener === "function" ? createServer(listener) : listener;
    this.#servers.push(server);
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const server of this.#servers) {
      server.close();
      server.closeAllConnections();
    }
    await Promise.all([this.first.network.close(), this.second.network.close()]);
    rmSync(this.#folder, { recursive: true });
  }
}
