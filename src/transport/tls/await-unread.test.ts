import { ok } from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTick } from "node:timers/promises";
import { never, newIdentity, PROTOCOL } from "../../../test/features/transport/conformance-kit.ts";
import { deferred, realEnv } from "../../env/index.ts";
import type { Connection } from "../types.ts";
import { canAwaitUnread } from "./await-unread.ts";
import { tlsTransport } from "./transport.ts";

const MiB = 1024 * 1024;
const IGNORE = { onData() {}, onEnd() {}, onDrain() {}, onClose() {} };

test("an accepted connection reads more than half a mebibyte in one tick, where that is supported", async (t) => {
  const [env, identity] = [realEnv(), newIdentity()];
  const server = tlsTransport({ env, identity, listen: "127.0.0.1:0" });
  const client = tlsTransport({ env, identity: newIdentity(), listen: "127.0.0.1:0" });
  t.after(() => Promise.all([server.close(), client.close()]));
  const accepted = deferred<Connection>();
  await server.listen([PROTOCOL], accepted.resolve);
  const peer = { id: identity.peerId, addresses: server.localAddresses };
  const sender = await client.dial(peer, PROTOCOL, { signal: never() });
  sender.start(IGNORE);
  let bytes = 0;
  (await accepted.promise).start({ ...IGNORE, onData: ({ length }) => void (bytes += length) });

  ok(canAwaitUnread() || process.platform !== "linux", "test this version of Node, and raise `TESTED_NODE_MAX`");

  // The operating system enlarges its buffers during the first megabytes.
  const sent = new Uint8Array(32 * MiB);
  sender.write(sent);
  let most = 0;
  while (bytes < sent.length && most <= MiB / 2) {
    const before = bytes;
    await nextTick();
    most = Math.max(most, bytes - before);
  }
  ok(most > (canAwaitUnread() ? MiB / 2 : 0), `read at most ${most} bytes in a tick`);
});
