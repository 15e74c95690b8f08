import "./latency.js";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { handler } from "mosaik/http";
import { logins } from "./limiter.js";
import { network } from "./shared.js";

// better-auth reads these on import, and limits requests only in production.
process.env.NODE_ENV = "production";
process.env.BETTER_AUTH_URL = `http://127.0.0.1:${process.env.PORT}`;
process.env.BETTER_AUTH_SECRET = "signs the cookies of all three processes in this test";
const { auth } = await import("./auth.js");
const { toNodeHandler } = await import("better-auth/node");
const targets = { logins, tokens: (await auth.$context).internalAdapter };

/** Serves better-auth, and calls a library's method for `POST /TARGET/METHOD`. */
async function serve(request, response) {
  if (request.url.startsWith("/api/auth/")) return toNodeHandler(auth)(request, response);
  // As in an application's own routes, this skips the rate limit, whose write would hide a missing `sync`.
  if (request.url === "/email")
    return response.end((await auth.api.getSession({ headers: new Headers(request.headers) }))?.user.email);
  const [, target, method] = request.url.split("/");
  const input = await json(request);
  if (input[0].expiresAt) input[0].expiresAt = new Date(input[0].expiresAt);
  const result = await targets[target][method](...input).catch((rejection) => {
    if (rejection instanceof Error) throw rejection;
    response.statusCode = 429;
    return rejection;
  });
  response.end(JSON.stringify(result));
}

const health = handler(network);
createServer((request, response) => health(request, response, () => serve(request, response))).listen(
  process.env.PORT,
  process.env.HOST,
);
