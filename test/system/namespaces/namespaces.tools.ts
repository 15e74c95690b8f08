// The harness itself: the other tests prove nothing if its NAT lets connections in.
import { deepEqual, equal, match, throws } from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { linesOf } from "../../support/children.ts";
import { type Host, Namespaces } from "./namespaces.ts";

/** Starts a server that sends each client the address that it came from. */
async function serve(host: Host): Promise<void> {
  const server = `net.createServer((socket) => socket.end(socket.remoteAddress + "\\n")).listen(80, "0.0.0.0", () => console.log())`;
  await once(linesOf(host.spawn(process.execPath, ["-e", server])), "line");
}

const ask = (host: Host, address: string, seconds = 20): string =>
  host.run("timeout", [`${seconds}`, "bash", "-c", `cat </dev/tcp/${address}/80`]).trim();

test("a NAT lets connections out but not in, and no route leaves the namespaces", async (t) => {
  const world = new Namespaces();
  t.after(() => world.close());
  const internet = await world.lan("198.51.100");
  const server = await world.host(internet);
  const { router, lan } = await world.nat(internet, "192.168.1");
  const [laptop, phone] = [await world.host(lan), await world.host(lan)];
  await Promise.all([serve(server), serve(laptop)]);

  equal(ask(laptop, server.address), router.address);
  equal(ask(phone, laptop.address), phone.address);
  server.ip(`route add 192.168.1.0/24 via ${router.address}`);
  throws(() => ask(server, laptop.address, 0.3));
  router.nft("flush chain ip router forward");
  equal(ask(server, laptop.address), server.address);

  match(laptop.run("ip", ["route"]), /^default via 192\.168\.1\.1 /);
  deepEqual(router.run("ip", ["route"]).match(/^\S+/gm), ["192.168.1.0/24", "198.51.100.0/24"]);
});
