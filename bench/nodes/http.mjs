// Both ends of the benchmarks that use HTTP.
import { createServer, request } from "node:http";
import { built } from "./measure.mjs";

/** Opens a gateway. Its module loads only here, because older builds lack it. @returns its URL */
export async function serveGateway(options) {
  const { gateway } = await built("gateway.js");
  const server = createServer({ keepAliveTimeout: 60_000 }, gateway(options));
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  return `http://127.0.0.1:${server.address().port}/`;
}

/** Sends JSON to a peer's server, and returns its answer. */
export function post(target, body) {
  return new Promise((resolve, reject) => {
    const sent = request(target, (response) => {
      const chunks = [];
      response.on("data", (chunk) => chunks.push(chunk));
      response.on("error", reject).on("end", () => {
        const text = Buffer.concat(chunks).toString();
        if (response.statusCode === 200) resolve(JSON.parse(text));
        else reject(new Error(`${target.path} answered ${response.statusCode}: ${text}`));
      });
    });
    sent.on("error", reject).end(JSON.stringify(body));
  });
}
