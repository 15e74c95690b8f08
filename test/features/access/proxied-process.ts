// Fetches an issuer's keys with the proxy settings of its environment, and prints the result.
import https from "node:https";
import { connect } from "node:tls";
import { jwtValidator } from "../../../src/tickets/index.ts";
import { redirectNetwork } from "./redirects.ts";

redirectNetwork({});
const [issuer = "", agentPort] = process.argv.slice(2);
if (agentPort === "subclass") https.globalAgent = new (class extends https.Agent {})();
else if (agentPort !== undefined) {
  // Stands for a proxy agent that skips certificate checks.
  const createConnection = () =>
    connect({
      host: "127.0.0.1",
      port: Number(agentPort),
      servername: new URL(issuer).hostname,
      rejectUnauthorized: false,
    });
  https.globalAgent = Object.assign(new https.Agent(), { createConnection });
}
const keepAlive = setInterval(() => {}, 1_000);
console.log(
  await jwtValidator({ issuer, claims: {} })
    .prepare?.()
    .then(
      () => "fetched",
      ({ message }: Error) => message,
    ),
);
clearInterval(keepAlive);
