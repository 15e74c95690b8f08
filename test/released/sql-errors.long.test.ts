// Runs the real `mosaik sql` of the previous release against today's gateway.
import { deepEqual, match } from "node:assert/strict";
import { join } from "node:path";
import { after, before, it } from "node:test";
import { pathToFileURL } from "node:url";
import { EXIT } from "../../src/terminal/index.ts";
import { buildOf, latestVersion } from "../compat/builds/releases.ts";
import type { runMain } from "../features/cli/in-process.ts";
import { serveHere, TOKEN } from "../features/cli/serve-kit.ts";

const ENTRY = 'export { runMain } from "./test/features/cli/in-process.ts";';
const version = latestVersion();

let served: Awaited<ReturnType<typeof serveHere>>;
before(async () => {
  served = await serveHere(["database:orders"], { MOSAIK_SQL_TOKEN: TOKEN });
});
after(() => served.stop());

it(`\`mosaik sql\` of ${version} reads the error of a request that fails as a whole`, async (t) => {
  const file = join(await buildOf(version, ENTRY), "dist", "index.js");
  const released: { runMain: typeof runMain } = await import(pathToFileURL(file).href);
  const check = async (database: string, token: string, expected: readonly [number, string], message: RegExp) => {
    const args = ["sql", database, "SELECT 1", "--json", "--url", served.url];
    const { exitCode, stdout } = await released.runMain(args, { MOSAIK_SQL_TOKEN: token });
    const { error } = JSON.parse(stdout);
    deepEqual([exitCode, error.code], expected);
    match(error.message, message);
  };
  await check("orders", "a-token-that-nobody-has", [EXIT.no, "SQLITE_AUTH"], /^the token is missing or wrong/);
  await check("wages", TOKEN, [EXIT.no, "SQLITE_AUTH"], /^this token has no access/);
  // As if a proxy had sent the request to a different member.
  const send = fetch;
  const body = JSON.stringify({ baton: "unknown", requests: [] });
  t.mock.method(globalThis, "fetch", (url: string, init: RequestInit) => send(url, { ...init, body }));
  await check("orders", TOKEN, [EXIT.unknown, "BATON_INVALID"], /^this server does not know the baton/);
});
