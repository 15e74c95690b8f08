import { deepEqual, equal, rejects } from "node:assert/strict";
import { describe, it } from "node:test";
import { LIMITS, realEnv } from "../../../src/env/index.ts";
import { ConfigfsTsm } from "../../../src/tdx/ticket/configfs.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { Kernel, systemError } from "./kernel.ts";

const dataOf = (byte: number): Uint8Array => new Uint8Array(64).fill(byte);
const echo = async (reportData: Uint8Array): Promise<Uint8Array> => reportData;
const failing = (code: string) => (): Promise<never> => Promise.reject(systemError(code));

function ask(changes: Partial<Kernel>): { kernel: Kernel; quote: Promise<Uint8Array | undefined> } {
  const kernel = Object.assign(new Kernel(echo), changes);
  return { kernel, quote: new ConfigfsTsm(kernel, realEnv()).quote(dataOf(1)) };
}

describe("configfs-tsm", () => {
  it("returns the quote and removes its folder, even without /proc", async () => {
    for (const { kernel, quote } of [ask({}), ask({ flags: undefined })]) {
      deepEqual(await quote, dataOf(1));
      deepEqual([kernel.created, kernel.folders.size], [1, 0]);
    }
  });

  it("finds no guest on other hosts, and writes nothing there", async () => {
    const others = [{ flags: "fpu hypervisor tdx_host_platform" }, { flags: undefined, mkdirError: "ENOENT" }];
    for (const { kernel, quote } of others.map(ask)) deepEqual([await quote, kernel.created], [undefined, 0]);
    const { kernel, quote } = ask({ flags: undefined, provider: "sev_guest" });
    deepEqual([await quote, kernel.folders.size], [undefined, 0]);
  });

  const failures: readonly (readonly [string, Partial<Kernel>, RegExp])[] = [
    ["a missing mount", { mkdirError: "ENOENT" }, /does not exist.*mount -t configfs/],
    ["a missing driver", { mkdirError: "ENXIO" }, /driver is not loaded; run `modprobe tdx_guest`/],
    ["missing permission", { mkdirError: "EACCES" }, /may not write to .*run it as root/],
    ["a read-only mount", { mkdirError: "EROFS" }, /read-only; in a container/],
    ["an empty quote", { host: async () => new Uint8Array() }, /empty quote.*quote generation service/],
    ["a failure of the host", { host: failing("EIO") }, /EIO.*quote generation service/],
    ["the driver's timeout", { host: failing("ETIMEDOUT") }, /ETIMEDOUT.*quote generation service/],
    ["a write that the close dropped", { beforeClose: () => "drop" }, /EINVAL.*dmesg/],
    [
      "a write by another process",
      { beforeClose: (report) => (report.generation++ === 0 ? "apply" : "drop") },
      /counted 2 writes instead of 1/,
    ],
  ];
  for (const [what, changes, message] of failures) {
    it(`explains ${what} in a guest`, async () => {
      const { kernel, quote } = ask(changes);
      await rejects(quote, { code: "bad-option", message });
      equal(kernel.folders.size, 0);
    });
  }

  scenario("retries after EBUSY and EINTR, until the deadline", async (nodes) => {
    const errors = ["EBUSY", "EINTR", "EBUSY"];
    const kernel = new Kernel((data) => (errors.length > 0 ? failing(`${errors.pop()}`)() : echo(data)));
    const tsm = new ConfigfsTsm(kernel, nodes.world.env("guest"));
    deepEqual(await tsm.quote(dataOf(1)), dataOf(1));
    kernel.host = failing("EBUSY");
    await rejects(tsm.quote(dataOf(2)), /no answer within 25 s/);
    await nodes.sleep(1_000);
    const { created } = kernel;
    await nodes.sleep(5_000);
    deepEqual([kernel.created, kernel.folders.size], [created, 0]);
  });

  scenario("gives concurrent callers their own quotes, and blocks only one thread", async (nodes) => {
    const kernel = new Kernel((data) => nodes.sleep(1_000).then(() => data));
    const tsm = new ConfigfsTsm(kernel, nodes.world.env("guest"));
    const data = [1, 2, 3, 4, 5].map(dataOf);
    deepEqual(await Promise.all(data.map((one) => tsm.quote(one))), data);
    equal(kernel.blockedMax, 1);
  });

  scenario("times out while the kernel hangs, and recovers afterward", async (nodes) => {
    const kernel = new Kernel((data) => nodes.sleep(3 * LIMITS.tdxQuoteMsMax).then(() => data));
    const tsm = new ConfigfsTsm(kernel, nodes.world.env("guest"));
    for (const byte of [1, 2]) await rejects(tsm.quote(dataOf(byte)), /no answer within 25 s/);
    kernel.host = echo;
    await nodes.sleep(LIMITS.tdxQuoteMsMax / 2);
    deepEqual(await tsm.quote(dataOf(3)), dataOf(3));
    deepEqual([kernel.created, kernel.folders.size, kernel.blockedMax], [2, 0, 1]);
  });
});
