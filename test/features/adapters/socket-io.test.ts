// socket.io on two nodes, with real clients. socket-io-faults.long.test.ts covers failures, on virtual time.
import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { once } from "node:events";
import { after, before, describe, it } from "node:test";
import type { Server } from "socket.io";
import { Server as OldServer } from "socket.io-4.6";
import { ClusterAdapterWithHeartbeat } from "socket.io-adapter";
import { socketAdapter } from "../../../src/adapters/index.ts";
import { internalsOf } from "../../../src/network/index.ts";
import { Pair } from "./pair.ts";
import { heard, type Served, Servers } from "./socket-io-servers.ts";

/** Resolves once each client has received everything that `from` has sent. */
async function drained(from: Served, ...others: Served[]): Promise<void> {
  const all = [from, ...others];
  const ended = all.map(({ client }) => heard(client, "end"));
  from.io.emit("end");
  await Promise.all(ended);
  for (const { events } of all) events.pop();
}

const idsOf = (sockets: readonly { id?: string | undefined }[]): unknown[] => sockets.map(({ id }) => id).sort();

describe("socket.io", () => {
  let pair: Pair;
  before(async () => {
    pair = await Pair.open();
  });
  after(() => pair[Symbol.asyncDispose]());

  it("delivers the same values to local and remote clients", async () => {
    await using servers = new Servers(pair);
    const [a, b] = await servers.two();
    class Price {
      readonly #cents = 1_200;
      toJSON(): object {
        return { cents: this.#cents };
      }
    }
    const shared = { bytes: [Buffer.from("raw"), new Uint16Array([1]), new ArrayBuffer(1)] };
    a.io.emit("news", new Date(0), new Price(), { left: undefined });
    a.io.emit(
      "odd",
      undefined,
      new Map([[1, 2]]),
      Number.NaN,
      Object("text"),
      new Date(Number.NaN),
      () => {},
      "\ud800",
    );
    a.io.emit("nested", shared, shared);
    await drained(a, b);
    deepEqual(b.events[0], ["news", "1970-01-01T00:00:00.000Z", { cents: 1_200 }, {}]);
    deepEqual(b.events, a.events);
    const circular = { list: [] as unknown[] };
    circular.list.push(circular);
    throws(() => a.io.emit("news", circular), { code: "not-encodable" });
  });

  it("keeps the order of a burst with a message above 4 MiB in it", async () => {
    await using servers = new Servers(pair);
    const [a, b] = await servers.two();
    const sent = Array.from({ length: 200 }, (_, at) => ["item", at === 100 ? Buffer.alloc(5e6, "abc") : at] as const);
    for (const [event, value] of sent) a.io.to(b.socket.id).emit(event, value);
    await drained(a, b);
    deepEqual(b.events, sent);
    b.socket.data = "x".repeat(5e6);
    equal((await a.io.in(b.socket.id).fetchSockets())[0]?.data.length, 5e6);
  });

  it("applies rooms, exceptions and the local flag in the order of the calls", async () => {
    await using servers = new Servers(pair);
    const [a, b] = await servers.two();
    const moves = ["e4"];
    a.io.socketsJoin("game");
    a.io.to("game").emit("moves", moves);
    moves.length = 0;
    a.socket.leave("game");
    a.io.except("game").emit("outside");
    a.io.local.emit("local");
    a.io.in("game").socketsLeave("game");
    a.io.to("game").emit("empty room");
    a.io.emit("bye");
    const reasons = Promise.all([a, b].map(({ client }) => heard(client, "disconnect")));
    a.io.disconnectSockets();
    for (const [reason] of await reasons) equal(reason, "io server disconnect");
    deepEqual(a.events, [["moves", ["e4"]], ["outside"], ["local"], ["bye"]]);
    deepEqual(b.events, [["moves", ["e4"]], ["bye"]]);
  });

  it("collects acknowledgements and answers, with binary data as Buffers", async () => {
    await using servers = new Servers(pair);
    const [a, b] = await servers.two();
    const file = { bytes: Buffer.from("hi") };
    for (const { client } of [a, b]) client.on("file", (answer) => answer(file));
    deepEqual(await a.io.timeout(9_000).emitWithAck("file"), [file, file]);
    deepEqual(await a.io.local.timeout(9_000).emitWithAck("file"), [file]);
    deepEqual(await a.io.to("empty").timeout(9_000).emitWithAck("file"), []);
    const [remote] = await a.io.in(b.socket.id).fetchSockets();
    deepEqual(
      await new Promise((done) => remote?.timeout(9_000).emit("file", (_: unknown, got: unknown) => done(got))),
      file,
    );
    await rejects(a.io.timeout(1).emitWithAck("ignored"), /timed out/);
    b.io.on("echo", (value, answer) => answer(value));
    deepEqual(await a.io.serverSideEmitWithAck("echo", file), [file]);
    const told = once(b.io, "note");
    a.io.serverSideEmit("note", new Date(0), file);
    deepEqual(await told, ["1970-01-01T00:00:00.000Z", file]);
  });

  it("fetches sockets whose data has circular fields", async () => {
    await using servers = new Servers(pair);
    const [a, b] = await servers.two();
    const timer = setTimeout(() => {}, 60_000).unref();
    b.socket.data = { user: "bob", timer, socket: b.socket };
    const [remote] = await a.io.in(b.socket.id).fetchSockets();
    clearTimeout(timer);
    deepEqual(
      [remote?.data, remote?.rooms, remote?.handshake.url],
      [{ user: "bob" }, b.socket.rooms, b.socket.handshake.url],
    );
    deepEqual(idsOf(await a.io.local.fetchSockets()), [a.socket.id]);
  });

  it("includes all servers in a namespace that is new, missing or cleaned up", async () => {
    await using servers = new Servers(pair);
    const [a, b] = await servers.two({ cleanupEmptyChildNamespaces: true });
    b.io.of(/^\/team-/);
    const { client } = await servers.connect(`${b.url}/team-1`);
    const team = a.io.of("/team-1");
    deepEqual(idsOf(await team.fetchSockets()), [client.id]);
    const left = heard(client, "disconnect");
    team.disconnectSockets();
    await left;
    deepEqual(await team.fetchSockets(), []);
    deepEqual(await team.serverSideEmitWithAck("anyone"), []);
    deepEqual(await team.timeout(9_000).emitWithAck("anyone"), []);
  });

  it("works with socket.io 4.6, which never opens or closes its adapters, and with two servers on a node", async () => {
    await using servers = new Servers(pair);
    const adapter = socketAdapter(ClusterAdapterWithHeartbeat, pair.first.network, { name: servers.name });
    const a = await servers.add(pair.first, { adapter });
    const b = await servers.add(pair.first, { Class: OldServer as unknown as typeof Server });
    deepEqual(idsOf(await b.io.fetchSockets()), idsOf([a.socket, b.socket]));
    b.io.on("who", () => b.io.close());
    deepEqual(await a.io.serverSideEmitWithAck("who"), []);
    equal(await a.io.sockets.adapter.serverCount(), 1);
  });

  it("finishes the requests of `disconnect` listeners before it closes", async () => {
    await using servers = new Servers(pair);
    const [a, b] = await servers.two();
    b.io.on("who", (answer) => answer("b"));
    const announced = new Promise((resolve) => a.socket.on("disconnect", () => resolve(announce())));
    const announce = async () => {
      const sockets = await a.io.fetchSockets();
      a.io.emit("left", idsOf(sockets), await a.io.serverSideEmitWithAck("who"));
    };
    const [event] = await Promise.all([heard(b.client, "left"), announced, a.io.close()]);
    deepEqual(event, [[b.socket.id], ["b"]]);
  });

  it("warns about a broadcast after it has closed", async (t) => {
    await using servers = new Servers(pair);
    const warn = t.mock.method(internalsOf(pair.first.network).logger, "warn");
    const { io } = await servers.add(pair.first);
    await io.close();
    io.emit("late");
    ok(warn.mock.calls.some((call) => String(call.arguments[1]).includes("did not reach the other servers")));
  });

  describe("connection state recovery", () => {
    const options = { connectionStateRecovery: {} };
    /** What the client would send when it reconnects. */
    const authOf = ({ client, events }: Pick<Served, "client" | "events">): object => ({
      pid: Reflect.get(client, "_pid"),
      offset: events.at(-1)?.at(-1),
    });
    const namesOf = (events: unknown[][]): unknown[] => events.map(([name]) => name);

    it("resumes on a server that started after the client's own had shut down", async () => {
      await using servers = new Servers(pair);
      const [a, b] = await servers.two(options);
      a.socket.join("room");
      a.socket.data = { avatar: Buffer.from("png") };
      b.io.emit("seen");
      await heard(a.client, "seen");
      const auth = authOf(a);
      await a.io.close();
      b.io.to("room").emit("first", Buffer.from("1"));
      b.io.except("room").emit("excepted");
      b.io.volatile.emit("volatile");
      b.io.of("/other").emit("other namespace");
      b.io.emit("second");
      const c = await servers.add(pair.first, options);
      const { client, events } = await servers.connect(c.url, auth);
      const socket = c.io.sockets.sockets.get(a.socket.id);
      deepEqual([socket?.recovered, socket?.rooms.has("room"), socket?.data], [true, true, a.socket.data]);
      b.io.emit("live");
      await heard(client, "live");
      deepEqual(namesOf(events), ["first", "second", "live"]);
      deepEqual(events[0]?.[1], Buffer.from("1"));
    });

    it("lets only one of two concurrent connections resume a session", async () => {
      await using servers = new Servers(pair);
      const [a, b] = await servers.two(options);
      await Promise.all([heard(a.client, "seen"), b.io.emit("seen")]);
      const { pid, offset } = authOf(a) as { pid: string; offset: string };
      await a.io.close();
      const resume = () => b.io.of("/").adapter.restoreSession(pid, offset);
      equal((await Promise.all([resume(), resume()])).filter(Boolean).length, 1);
    });

    it("replays the events of all servers, and starts a new session if one is missing", async () => {
      await using servers = new Servers(pair);
      const [a, b] = await servers.two(options);
      await Promise.all([heard(a.client, "seen"), heard(b.client, "seen"), a.io.emit("seen")]);
      const [authA, authB] = [authOf(a), authOf(b)];
      for (const { client } of [a, b]) client.io.engine.close();
      await Promise.all([a, b].map(({ socket }) => once(socket, "disconnect")));
      a.io.local.emit("from a");
      b.io.emit("from b");
      const { client, events } = await servers.connect(b.url, authA);
      await Promise.all([heard(client, "live"), b.io.emit("live")]);
      deepEqual(namesOf(events).sort(), ["from a", "from b", "live"]);
      // This event is too large for the group, and the next server starts too late to receive it.
      b.io.emit("large", Buffer.alloc(1.1e6));
      const c = await servers.add(pair.first, options);
      const fresh = await servers.connect(c.url, authB);
      ok(fresh.client.id !== b.socket.id);
    });
  });
});
