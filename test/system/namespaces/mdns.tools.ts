// `bootstrap: "mdns"` on real sockets, and against python-zeroconf.
import { deepEqual, equal, match } from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { type TestContext, test } from "node:test";
import type { NetworkOptions } from "../../../src/index.ts";
import { linesOf } from "../../support/children.ts";
import { tool } from "../tools/programs.ts";
import { type Host, Namespaces } from "./namespaces.ts";

const LIMIT = { timeout: 60_000 };

/** Lists the service types, browses ours, and then asks for the instance as an ordinary DNS client would. */
const BROWSER = `
import json, socket, sys
from zeroconf import DNSIncoming, DNSOutgoing, DNSQuestion, ServiceBrowser, Zeroconf, ZeroconfServiceTypes

def ask_like_dig(name):
    query = DNSOutgoing(0, multicast=False, id_=4711)
    query.add_question(DNSQuestion(name, 33, 1))
    client = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    client.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton(sys.argv[1]))
    client.sendto(query.packets()[0], ("224.0.0.251", 5353))
    reply = DNSIncoming(client.recv(512))
    answers = reply.answers() if callable(reply.answers) else reply.answers
    return [reply.id, answers[0].port, answers[0].ttl]

def on_change(zeroconf, service_type, name, state_change):
    if state_change.name == "Added":
        info = zeroconf.get_service_info(service_type, name, 10000)
        found = {"id": info.properties[b"id"].decode(), "addresses": info.parsed_addresses(), "port": info.port}
        print(json.dumps({**found, "legacy": ask_like_dig(name)}), flush=True)
    elif state_change.name == "Removed":
        print("removed", flush=True)

zeroconf = Zeroconf(interfaces=[sys.argv[1]])
types = ()
while not types:
    types = ZeroconfServiceTypes.find(zeroconf, timeout=0.3)
print(*types, flush=True)
ServiceBrowser(zeroconf, types[0], handlers=[on_change])
sys.stdin.read()
`;

function newWorld(t: TestContext): Namespaces {
  const world = new Namespaces();
  t.after(() => world.close());
  return world;
}

function reader(child: ChildProcess): () => Promise<string> {
  const lines = linesOf(child)[Symbol.asyncIterator]();
  return async () => {
    const { done, value } = await lines.next();
    if (done === true) throw new Error("the program has exited");
    return value;
  };
}

async function startNode(host: Host, options: NetworkOptions = {}) {
  const child = host.spawnProgram("test/system/namespaces/mdns-node.ts", [JSON.stringify(options)]);
  const next = reader(child);
  const [id, port] = (await next()).split(" ");
  const sees = async (count: number): Promise<void> => {
    while ((await next()) !== `peers ${count}`);
  };
  return { id, port: Number(port), sees, close: () => child.stdin?.end() };
}

test("python-zeroconf browses and resolves a node, and sees it leave", LIMIT, async (t) => {
  const world = newWorld(t);
  const lan = await world.lan("10.0.1");
  const [server, laptop] = [await world.host(lan), await world.host(lan)];
  const { id, port, close } = await startNode(server);
  const { path } = tool("zeroconf");
  const next = reader(laptop.spawn(path, ["-c", BROWSER, laptop.address], { stdio: ["pipe", "pipe", "inherit"] }));

  equal(await next(), "_mosaik._tcp.local.");
  deepEqual(JSON.parse(await next()), { id, addresses: [server.address], port, legacy: [4711, port, 10] });
  close();
  equal(await next(), "removed");
});

test("nodes meet on hosts with several networks and no default route", LIMIT, async (t) => {
  const world = newWorld(t);
  const [office, shared, lab] = [await world.lan("10.0.1"), await world.lan("10.0.2"), await world.lan("10.0.3")];
  const [left, right] = [await world.host(office, shared), await world.host(lab, shared)];
  match(left.run("ip", ["route"]), /^(10\.0\.\d\.0\/24 .*\n){2}$/);
  const nodes = await Promise.all([startNode(left), startNode(right, { listen: `${right.interfaces[1]?.address}:0` })]);
  await Promise.all(nodes.map((node) => node.sees(1)));
});

test("nodes meet on a host with only loopback, and use an interface that comes later", LIMIT, async (t) => {
  const world = newWorld(t);
  const lan = await world.lan("10.0.1");
  const [laptop, server] = [await world.host(), await world.host(lan)];
  const [ada, bob, cyd] = await Promise.all([startNode(laptop), startNode(laptop), startNode(server)]);
  await Promise.all([ada.sees(1), bob.sees(1)]);
  laptop.connect(lan);
  await Promise.all([ada, bob, cyd].map((node) => node.sees(2)));
});
