// `mosaik doctor` beside a real node, with faults that people make.
import { deepEqual, equal, match } from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { lockChecks } from "../../../src/cli/commands/doctor-checks.ts";
import { Network } from "../../../src/index.ts";
import { lockDirectory } from "../../../src/storage/file/index.ts";
import { mosaik } from "./mosaik.ts";

const SECRET = "a secret for the tests of doctor";

describe("mosaik doctor", () => {
  let network: Network;
  let other: Server;
  let address: string;
  let otherAddress: string;
  const folder = mkdtempSync(join(tmpdir(), "mosaik-doctor-test-"));

  before(async () => {
    network = await Network.create("shop", { listen: "127.0.0.1:0", secret: SECRET, nodeName: "ada", logger: false });
    address = network.status().addresses[0] as string;
    other = createServer((_request, response) => response.end("hello")).listen(0, "127.0.0.1");
    await once(other, "listening");
    otherAddress = `127.0.0.1:${(other.address() as AddressInfo).port}`;
  });
  after(async () => {
    other.close();
    rmSync(folder, { recursive: true });
    await network.close();
  });

  const doctor = (at: string, args: readonly string[] = [], secret = SECRET) => {
    const variables = { MOSAIK_NETWORK: "shop", MOSAIK_SECRET: secret, MOSAIK_BOOTSTRAP: at };
    return mosaik(["doctor", "--timeout", "30s", ...args], variables);
  };

  it("finds nothing wrong with a node and a disk that work, and leaves no file", async () => {
    const { stdout, stderr } = await doctor(address, ["--data-dir", folder]);
    equal(stderr, "");
    match(stdout, new RegExp(`^✓ ${address} +ada answers$`, "m"));
    match(stdout, /^. Disk sync +\d+\.\d ms median, p99 \d+\.\d ms/m);
    equal(readdirSync(folder).length, 0);
  });

  it("names the groups that are in memory", async () => {
    await using _sessions = network.collections.join("sessions", { expect: 1 });
    await using _observed = network.collections.join("orders", { leadership: "observer" });
    match((await doctor(address)).stdout, /^✓ Storage +in memory: `sessions`$/m);
  });

  it("finds a disk without Unix sockets", async () => {
    const listen = () => Promise.reject(Object.assign(new Error("no"), { code: "EOPNOTSUPP", syscall: "listen" }));
    deepEqual(await lockChecks(folder), []);
    const [check] = await lockChecks(folder, (env, path) => lockDirectory(env, path, listen));
    equal(check?.isGood, false);
    match(check.text, /Unix sockets cannot be created/);
    deepEqual(readdirSync(folder), []);
  });

  it("names each address where no node answers, and ends with 1", async () => {
    const { exitCode, stdout } = await doctor(`${address},${otherAddress}`);
    equal(exitCode, 1);
    match(stdout, new RegExp(`^✓ ${address} +ada answers$`, "m"));
    match(stdout, new RegExp(`^✗ ${otherAddress} +is not a mosaik node$`, "m"));
  });

  it("says that a secret is wrong, and that a folder is not there", async () => {
    const { exitCode, stdout } = await doctor(
      address,
      ["--json", "--data-dir", join(folder, "none")],
      "another secret, as long",
    );
    equal(exitCode, 1);
    const { version, checks } = JSON.parse(stdout);
    equal(version, 1);
    const textOf = (name: string) => checks.find((check: { name: string }) => check.name === name).text;
    equal(textOf(address), "has a different secret");
    match(textOf("Disk"), /^not writable: ENOENT/);
  });
});
