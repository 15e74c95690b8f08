import { doesNotMatch, equal, match } from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { after, before, describe, it } from "node:test";
import { Network } from "../../../src/index.ts";
import { runMain } from "./in-process.ts";

const TOKENS = { MOSAIK_HTTP_TOKEN: "a-token-for-these-tests", MOSAIK_SQL_TOKEN: "a-token-for-these-tests" };
/** The first two only ask a node, and the last one joins as a peer. */
const COMMANDS = [["status"], ["get", "shop/flags"], ["set", "shop/flags", "sale", "true"]];

describe("a command that gets no answer", { concurrency: true }, () => {
  const hung = createServer((socket) =>
    socket
      .resume()
      .on("error", () => {})
      .unref(),
  );
  const address = (): string => `127.0.0.1:${(hung.address() as AddressInfo).port}`;
  before(() => once(hung.listen(0, "127.0.0.1"), "listening"));
  after(() => void hung.close());

  for (const args of [
    ...COMMANDS,
    ["query", "till", "cents"],
    ["execute", "till", "reset"],
    ["sql", "shop", "SELECT 1"],
  ])
    it(`\`${args[0]}\` names \`--timeout\``, async () => {
      const where = COMMANDS.includes(args)
        ? ["--network", "shop", "--at", address()]
        : ["--url", `http://${address()}`];
      const { exitCode, stderr } = await runMain([...args, ...where, "--timeout", "300ms"], TOKENS);
      equal(exitCode, args[0] === "execute" ? 4 : 3);
      match(stderr, /\. `--timeout` sets how long this command waits\n$/);
    });
});

describe("a command that a node rejects", () => {
  let network: Network;
  before(async () => {
    network = await Network.create("shop", {
      listen: "127.0.0.1:0",
      secret: "the secret of this network",
      logger: false,
    });
  });
  after(() => network.close());

  for (const args of COMMANDS)
    it(`\`${args[0]}\` distinguishes a missing secret from a different one`, async () => {
      const all = [...args, "--network", "shop", "--at", network.status().addresses[0] as string, "--timeout", "60s"];
      const [missing, different] = [
        await runMain(all),
        await runMain(all, { MOSAIK_SECRET: "a different secret, as long" }),
      ];
      equal(missing.exitCode, 3);
      match(missing.stderr, /requires a secret, but this command has none: set MOSAIK_SECRET_FILE or MOSAIK_SECRET\n$/);
      match(different.stderr, /differ/);
      doesNotMatch(different.stderr, /has none|--timeout/);
    });
});
