import { equal, ok, rejects } from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { never, newIdentity, PROTOCOL } from "../../../test/features/transport/conformance-kit.ts";
import { type Env, realEnv } from "../../env/index.ts";
import { tlsTransport } from "./transport.ts";

/** A peer that leaves connections in its backlog until `accept`, and a dialer whose timers fire only at `expire`. */
async function busyPeer(t: TestContext) {
  const timers = new Map<() => void, number>();
  const after: Env["after"] = (delayMs, callback) => {
    timers.set(callback, delayMs);
    return { cancel: () => void timers.delete(callback) };
  };
  const peer = tlsTransport({ env: realEnv(), identity: newIdentity(), listen: undefined });
  const client = tlsTransport({ env: { ...realEnv(), after }, identity: newIdentity(), listen: undefined });
  const front = createServer((socket) => socket.on("error", () => {})).listen(0, "127.0.0.1");
  let onAccepted = (): void => {};
  await Promise.all([once(front, "listening"), peer.listen([PROTOCOL], () => onAccepted())]);
  t.after(() => Promise.all([client.close(), peer.close(), front.close()]));
  const target = { id: undefined, addresses: [`127.0.0.1:${(front.address() as AddressInfo).port}`] };

  const expire = (upToMs: number): void => {
    for (const [callback, delayMs] of [...timers]) if (delayMs <= upToMs && timers.delete(callback)) callback();
  };
  const dial = () => client.dial(target, PROTOCOL, { signal: never() });
  /** Starts a dial, and waits until its first bytes are in the backlog. */
  const enqueue = async () => {
    const dialling = dial();
    const [socket] = (await once(front, "connection")) as [Socket];
    await once(socket, "readable");
    return { dialling, socket };
  };
  const timeOut = async (): Promise<Socket> => {
    const { dialling, socket } = await enqueue();
    expire(5_000);
    await rejects(dialling, { failure: "handshake-failed" });
    return socket;
  };
  const accept = (socket: Socket): Promise<void> => {
    const inner = connect(Number(peer.localAddresses[0]?.split(":")[1]), "127.0.0.1").on("error", () => {});
    socket.pipe(inner).pipe(socket);
    return new Promise((resolve) => (onAccepted = resolve));
  };
  return { client, timers, expire, dial, enqueue, timeOut, accept };
}

const closed = (socket: Socket): Promise<unknown> => new Promise((resolve) => socket.resume().once("close", resolve));

test("a dial succeeds when a busy peer accepts the socket of an earlier dial, and later sockets are closed", async (t) => {
  const { timeOut, enqueue, accept } = await busyPeer(t);
  const first = await timeOut();
  await closed(await timeOut());
  const third = await enqueue();
  await accept(first);
  equal((await third.dialling).protocol, PROTOCOL);
  await closed(third.socket);
});

test("a handshake that finishes between two dials serves only the next one", async (t) => {
  const { timeOut, dial, accept, timers } = await busyPeer(t);
  await accept(await timeOut());
  ok(await dial());
  equal(timers.size, 0);
  await timeOut();
});

test("a stuck socket does not delay a dial that a load balancer leads to another peer", async (t) => {
  const { timeOut, enqueue, accept } = await busyPeer(t);
  await timeOut();
  const { dialling, socket } = await enqueue();
  await accept(socket);
  ok(await dialling);
});

test("a kept socket is closed after half a minute, if no dial takes it, and with the transport", async (t) => {
  const { client, timeOut, accept, expire, timers } = await busyPeer(t);
  const stuck = await timeOut();
  expire(30_000);
  await closed(stuck);

  const unused = await timeOut();
  await accept(unused);
  expire(2_500);
  await closed(unused);

  const last = await timeOut();
  await Promise.all([client.close(), closed(last)]);
  equal(timers.size, 0);
});
