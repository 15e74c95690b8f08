// Written against version 0.2.0. It has the upgrade step of 0.13.0 for /metrics.
import { match } from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { Network } from "mosaik";
import { type HttpHandler, handler } from "mosaik/http";

const network = await Network.create("web", { listen: "127.0.0.1:0", logger: false });
network.collections.join("web", { expect: 1 });
await network.when.ready();
const health: HttpHandler = handler([network], { metrics: true });
const server = createServer((request, response) => health(request, response, () => response.writeHead(418).end()));
await once(server.listen(0, "127.0.0.1"), "listening");
const get = (path: string) => fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`);

match(await (await get("/metrics")).text(), /^mosaik_/m);
const responses = await Promise.all(["/livez", "/readyz", "/readyz?group=web", "/other"].map(get));
console.log(responses.map(({ status }) => status).join(" "));
server.close();
server.closeAllConnections();
await network.close();
