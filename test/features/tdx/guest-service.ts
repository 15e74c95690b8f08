// The service that boot-image.full.test.ts packs. It reports what it finds in the guest through a group on the host.
import { createSocket } from "node:dgram";
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { decode, encode } from "dns-packet";
import { defineMap, Network } from "../../../src/index.ts";

const Reports = defineMap<string, unknown>("reports");
const read = (path: string): string => readFileSync(path, "utf8").trim();

const network = await Network.fromEnv("boot", { logger: false });
const group = network.collections.join("reports", { expect: 2, storage: "memory" });
const reports = group.collection(Reports);
await group.when.online({ signal: AbortSignal.timeout(300_000) });
if (process.argv[2] === "host") {
  while ((await reports.get("guest")) === undefined) await network.clock.sleep(100);
  console.log(JSON.stringify(await reports.get("guest")));
  await reports.set("host", "done");
} else {
  const report = {
    args: process.argv.slice(2),
    env: { ...process.env },
    cwd: process.cwd(),
    user: userInfo().username,
    stdin: readlinkSync("/proc/self/fd/0"),
    sysRq: read("/proc/sys/kernel/sysrq"),
    hasConfigFs: read("/proc/mounts").includes("/sys/kernel/config configfs"),
    nameServers: read("/etc/resolv.conf"),
    addresses: [(await lookup("localhost", 4)).address, await lookUpThroughDns()],
  };
  await reports.set("guest", report);
  while ((await reports.get("host")) === undefined) await network.clock.sleep(100);
  await network.close();
  process.exitCode = 7;
}

/** Uses a name server on the guest's loopback, so no query leaves it. */
async function lookUpThroughDns(): Promise<string> {
  const server = createSocket("udp4", (query, { port, address }) => {
    const { id, questions } = decode(query);
    const answers = [{ type: "A", name: "orders.test", data: "192.0.2.7" } as const];
    server.send(encode({ type: "response", id, questions, answers }), port, address);
  });
  await once(server.bind(53, "127.0.0.1"), "listening");
  writeFileSync("/etc/resolv.conf", "nameserver 127.0.0.1\n");
  const { address } = await lookup("orders.test", 4);
  server.close();
  return address;
}
