import { deepEqual } from "node:assert/strict";
import dgram from "node:dgram";
import { EventEmitter } from "node:events";
import { type TestContext, test } from "node:test";
import { setImmediate as nextTick } from "node:timers/promises";
import { pretendPlatform, replaceBuiltin } from "../../test/support/other-systems.ts";
import { udpDatagrams } from "./udp.ts";

const PACKET = Uint8Array.of(7);
const TO = { host: "192.0.2.1", port: 6881 };

class FakeSocket extends EventEmitter {
  isOpen = true;
  sent = 0;
  readonly #canBind: boolean;

  constructor(canBind: boolean) {
    super();
    this.#canBind = canBind;
  }

  bind(_: object, done: () => void): void {
    queueMicrotask(() => (this.#canBind ? done() : this.emit("error", new Error("ENOBUFS"))));
  }

  send(_bytes: Uint8Array, _port: number, _host: string, done: () => void): void {
    this.sent++;
    queueMicrotask(done);
  }

  close(done?: () => void): void {
    this.isOpen = false;
    done?.();
  }
}

/**
 * Opens a socket whose first read has failed.
 *
 * @param failing - the number of a socket that cannot be bound
 */
async function afterFailedRead(t: TestContext, platform: NodeJS.Platform, failing?: number) {
  pretendPlatform(t, platform);
  const sockets: FakeSocket[] = [];
  replaceBuiltin(t, dgram, "createSocket", () => {
    sockets.push(new FakeSocket(sockets.length !== failing));
    return sockets.at(-1);
  });
  const received: Uint8Array[] = [];
  const socket = await udpDatagrams().open({ onPacket: (bytes) => received.push(bytes) });
  sockets[0]?.emit("error", new Error("recvmsg EHOSTUNREACH"));
  return { socket, sockets, received, states: () => sockets.map(({ isOpen }) => isOpen) };
}

test("Windows: a socket is replaced after a failed read, and the next send repeats a failed attempt", async (t) => {
  const { socket, sockets, received, states } = await afterFailedRead(t, "win32", 1);
  for (let count = 0; count < 2; count++) {
    await nextTick();
    socket.send(PACKET, TO);
  }
  sockets[2]?.emit("message", PACKET, { address: TO.host, port: TO.port });
  deepEqual([states(), sockets[2]?.sent, received], [[false, false, true], 1, [PACKET]]);
  await socket.close();
  deepEqual(states(), [false, false, false]);
});

test("Windows: closing during the replacement leaves no socket open", async (t) => {
  const { socket, states } = await afterFailedRead(t, "win32");
  await socket.close();
  await nextTick();
  deepEqual(states(), [false, false]);
});

test("on other systems a failed read concerns only one packet", async (t) => {
  const { socket, states } = await afterFailedRead(t, "darwin");
  await nextTick();
  deepEqual(states(), [true]);
  await socket.close();
});
