// The recipes for better-auth, rate-limiter-flexible and the NestJS throttler.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { recipeIn } from "../../lint/docs/recipes.ts";
import { type RecipeProcess, type Three, until, withThree, writeRecipe } from "./recipe-processes.ts";

const LONG_KEY = "k".repeat(2_000);

export async function checkStores(project: string): Promise<void> {
  writeRecipe(project, recipeIn("stores"));
  await withThree(project, ["server.js"], ["server.js"], async (three) => {
    for (const check of [checkLogout, checkAuthLimit, checkOneTimeToken, checkLimiter]) await check(three);
  });

  const auth = join(project, "auth.js");
  writeFileSync(auth, readFileSync(auth, "utf8").replace("await web.sync();", ""));
  await withThree(project, ["server.js"], ["server.js"], (three) =>
    rejects(checkLogout(three), /accepted after logout/),
  );
}

function post({ url }: RecipeProcess, path: string, body: unknown, more = {}): Promise<Response> {
  const headers = { "content-type": "application/json", origin: url, ...more };
  return fetch(`${url}/${path}`, { method: "POST", headers, body: JSON.stringify(body) });
}

/** Sends `count` concurrent requests to each process. */
function burst<T>(three: Three, count: number, send: (to: RecipeProcess) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, () => three.map(send)).flat());
}

function countStatuses(responses: readonly Response[]): Record<number, number> {
  const counts: Record<number, number> = {};
  for (const { status } of responses) counts[status] = (counts[status] ?? 0) + 1;
  return counts;
}

async function checkLogout(three: Three): Promise<void> {
  for (const [round, home] of [...three, ...three, ...three, ...three].entries()) {
    const client = { "x-forwarded-for": `192.0.2.${round}` };
    const user = { name: "user", email: `user${round}@example.com`, password: "a long password" };
    const signUp = await post(home, "api/auth/sign-up/email", user, client);
    equal(signUp.status, 200);
    const headers = {
      ...client,
      cookie: signUp.headers
        .getSetCookie()
        .map((cookie) => cookie.split(";")[0])
        .join("; "),
    };
    const emails = () => burst(three, 1, async ({ url }) => (await fetch(`${url}/email`, { headers })).text());
    await until(async () => (await emails()).every((email) => email === user.email));
    equal((await post(home, "api/auth/sign-out", {}, headers)).status, 200);
    deepEqual(await emails(), ["", "", ""], "a session was accepted after logout");
  }
}

/** better-auth allows three sign-ins in ten seconds, even invalid ones. */
async function checkAuthLimit(three: Three): Promise<void> {
  const signIn = (to: RecipeProcess) => post(to, "api/auth/sign-in/email", {}, { "x-forwarded-for": "192.0.2.200" });
  deepEqual(countStatuses(await burst(three, 5, signIn)), { 400: 3, 429: 12 });
  await until(async () => (await signIn(three[0])).status === 400);
}

async function checkOneTimeToken(three: Three): Promise<void> {
  const token = { identifier: LONG_KEY, value: "reset", expiresAt: Date.now() + 600_000 };
  await post(three[0], "tokens/createVerificationValue", [token]);
  const uses = await burst(three, 5, async (to) =>
    (await post(to, "tokens/consumeVerificationValue", [LONG_KEY])).json(),
  );
  equal(uses.filter((use) => use !== null).length, 1);
}

async function checkLimiter(three: Three): Promise<void> {
  const [first, second, third] = three;
  const call = async (to: RecipeProcess, method: string, ...input: number[]) =>
    (await (await post(to, `logins/${method}`, [LONG_KEY, ...input])).json()) as Record<
      "msBeforeNext" | "remainingPoints",
      number
    >;
  const consume = (to: RecipeProcess) => post(to, "logins/consume", [LONG_KEY]);
  deepEqual(countStatuses(await burst(three, 30, consume)), { 200: 10, 429: 80 });
  const { msBeforeNext } = await call(first, "get");
  ok(msBeforeNext > 60_000 && msBeforeNext <= 900_000, `blocked for ${msBeforeNext} ms`);

  equal(await call(second, "delete"), true);
  deepEqual(await burst(three, 1, (to) => call(to, "get")), [null, null, null]);
  const penalty = await call(first, "penalty", 4);
  ok(penalty.msBeforeNext > 60 && penalty.msBeforeNext <= 60_000);
  equal((await call(second, "reward", 1)).remainingPoints, 7);

  await call(third, "block", 0);
  equal((await consume(first)).status, 429);
  equal((await call(second, "consume")).msBeforeNext, -1, "a block of 0 seconds is permanent");
  await call(third, "block", 1);
  await until(async () => (await consume(first)).ok);
}

export async function checkThrottler(three: Three): Promise<void> {
  const get = (path: string, count: number) => burst(three, count, ({ url }) => fetch(`${url}/${path}`));
  const responses = await get("home", 30);
  deepEqual(countStatuses(responses), { 200: 10, 429: 80 });
  equal(
    responses
      .flatMap(({ headers }) => headers.get("x-ratelimit-remaining") ?? [])
      .sort()
      .join(""),
    "0123456789",
  );

  deepEqual(countStatuses(await get("longBlock", 1)), { 200: 1, 429: 2 });
  for (const { headers } of await get("longBlock", 1)) {
    const seconds = Number(headers.get("retry-after"));
    ok(seconds > 60 && seconds <= 3_600, `blocked for ${seconds} s`);
  }
  for (const path of ["shortBlock", "shortWindow"])
    for (const status of [429, 200]) await until(async () => status in countStatuses(await get(path, 1)));
}
