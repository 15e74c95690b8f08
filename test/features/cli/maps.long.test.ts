// `mosaik set` and `mosaik delete` write to the maps of a service.
import { deepEqual, equal, match } from "node:assert/strict";
import { after, describe, it } from "node:test";
import { mosaikError } from "../../../src/env/index.ts";
import { defineList, defineMap, Network } from "../../../src/index.ts";
import { failureOf } from "../../../src/terminal/cli-failure.ts";
import { EXIT } from "../../../src/terminal/exit-codes.ts";
import { runMain } from "./in-process.ts";

const SECRET = "a secret of this test only";
const service = await Network.create("shop", { secret: SECRET, listen: "127.0.0.1:0", logger: false });
after(() => service.close());
const group = service.collections.join("shop", { expect: 1 });
const flags = group.collection(defineMap<string, unknown>("flags"));
await group.when.online();
const env = {
  MOSAIK_NETWORK: "shop",
  MOSAIK_BOOTSTRAP: service.status().addresses.join(),
  MOSAIK_SECRET: SECRET,
};

describe("mosaik set and delete", () => {
  it("write where the service reads, and print the position", async () => {
    const written = await runMain(["set", "shop/flags", "a", '{"on":true}', "--ttl", "1h"], env);
    equal(written.exitCode, 0);
    await group.when.reaches(Number(written.stdout));
    const { value, position, expiresInMs = 0 } = flags.entry("a") ?? {};
    deepEqual([value, position], [{ on: true }, Number(written.stdout)]);
    match(String(expiresInMs), /^3\d{6}/);

    const deleted = await runMain(["delete", "shop/flags", "a", "--json"], env);
    const document = JSON.parse(deleted.stdout);
    await group.when.reaches(document.position);
    deepEqual([document.version, flags.has("a")], [1, false]);
  });

  it("change nothing if the condition does not hold, and end with 1", async () => {
    const { position } = await flags.set("b", 1);
    for (const args of [
      ["set", "shop/flags", "b", "2", "--if-position", "0"],
      ["delete", "shop/flags", "b", "--if-position", String(position - 1)],
      ["delete", "shop/flags", "nothing"],
    ]) {
      equal((await runMain(args, env)).exitCode, 1, args.join(" "));
    }
    equal((await runMain(["set", "shop/flags", "b", "2", "--if-position", String(position)], env)).exitCode, 0);
  });

  it("reach a group that has a separate secret", async () => {
    const secret = "a secret of this group only";
    const own = service.collections.join("own", { expect: 1, secret });
    await own.when.online();
    const args = ["set", "own/flags", "a", "1"];
    equal((await runMain(args, { ...env, MOSAIK_GROUP_SECRET: secret })).exitCode, 0);
    equal((await runMain([...args, "--timeout", "500ms"], env)).exitCode, 3);
  });

  it("end with 2 for what is no map", async () => {
    await group.collection(defineList<number>("list")).push(1);
    for (const name of ["shop", "shop/list"]) equal((await runMain(["set", name, "a", "1"], env)).exitCode, 2, name);
  });
});

it("errors of the library keep their meaning as exit codes", () => {
  const codeOf = (error: unknown): number => failureOf(error).exitCode;
  equal(codeOf(mosaikError("closed", "sent, and then closed", { outcome: "unknown" })), EXIT.unknown);
  equal(
    codeOf(mosaikError("group-offline", "no leader", { outcome: "not-applied", details: { state: "no-quorum" } })),
    EXIT.unreachable,
  );
  equal(codeOf(mosaikError("bad-option", "wrong", { details: { option: "x" } })), EXIT.usage);
  equal(codeOf(mosaikError("group-full", "full", { outcome: "not-applied", details: { bytesMax: 1 } })), EXIT.no);
});
