// Written against version 0.10.0. Later versions must compile and run it unchanged.
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { closeServer } from "mosaik/http";

const server = createServer().listen(0, "127.0.0.1");
await once(server, "listening");
const answer = fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`).then((response) => response.text());
const response: ServerResponse = (await once(server, "request"))[1];
const closed = closeServer(server, { timeoutMs: 30_000 });
response.end("answered");
await closed;
console.log(`${await answer}, listening: ${server.listening}`);
