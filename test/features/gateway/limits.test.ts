import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { defineList, defineMap } from "../../../src/collections/index.ts";
import type { Grant } from "../../../src/gateway/index.ts";
import { gc } from "../../support/gc.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { Doors, Items, Orders, SESSION, serveOne, serveThree, TOKEN, times } from "./kit.ts";

const LARGE = "x".repeat(900_000);

scenario("a malformed request gets a status and a message that names the cause", async (nodes) => {
  const { send } = await serveOne(nodes);
  const cases = [
    ["", 400, /empty/],
    ['{"calls":[],}', 400, /not valid JSON/],
    ["[".repeat(100_000), 400, /nested/],
    [{ calls: [], sesion: SESSION }, 400, /did you mean `session`/],
    [{ calls: [], session: "short" }, 400, /16 to 128/],
    [{ calls: [], seq: 1 }, 400, /needs `session`/],
    [{ calls: [], session: SESSION, seq: 2 ** 40 + 1 }, 400, /`seq`/],
    [{ calls: ["orders", "size"] }, 400, /calls\[0\]/],
    [{ calls: times(1_025, () => ["orders", "size"]) }, 400, /at most 1024/],
    ['{"calls":[["orders","set","id",9007199254740993]]}', 400, /\$bigint/],
    [{ calls: [["orders", "set", "a", { $unknown: 1 }]] }, 400, /calls\[0\].*tag.*\$object/],
    [{ watch: ["orders", { since: 1 }] }, 400, /`since`/],
    [" ".repeat(2 * 1024 * 1024 + 1), 413, /2097152/],
    [`[${"{},".repeat(600_000)}0]`, 413, /too many objects/],
  ] as const;
  for (const [body, status, cause] of cases) {
    const response = await send(body);
    match(await response.text(), cause);
    equal(response.status, status);
  }
});

scenario("a call that is too large fails alone, and reads stop at the limit of the reply", async (nodes) => {
  const { numbered } = await serveOne(nodes);
  deepEqual(await numbered(1, ["orders", "set", "a", "x".repeat(1_100_000)], ["orders", "set", "b", LARGE]), [
    "too-large",
    true,
  ]);
  const answers = await numbered(
    2,
    ...times(5, () => ["orders", "get", "b"]),
    ["orders", "size"],
    ["orders", "delete", "b"],
  );
  deepEqual(answers.slice(3), [LARGE, "too-large", "too-large", true]);
});

scenario("a scan lets writes through, and still returns the entries of one moment", async (nodes) => {
  const { call, group } = await serveOne(nodes);
  const orders = group.collection(Orders);
  await orders.setMany([["a1", 0], ...times(20_000, (at) => [`b${at}`, 0] as const), ["a2", 0]]);
  let values: number[] | undefined;
  void call("orders", "values", { prefix: "a" }).then((found) => (values = found));
  let writes = 0;
  for (; values === undefined; await nodes.sleep(0)) {
    writes++;
    await group.transaction((on) => ["a1", "a2"].map((key) => on(orders).increment(key)));
  }
  equal(values[0], values[1]);
  ok(writes > (values[0] as number) + 1);
  deepEqual(await call("orders", "keys", { prefix: "b", offset: 19_997, limit: 2 }), ["b19997", "b19998"]);
  equal((await call("orders", "keys")).length, group.collection(Orders).size);
});

scenario("remote writes get half of the window, and remote waiters half of the places", async (nodes) => {
  const [{ results, numbered, group }] = await serveThree(nodes);
  const flood = times(4, () => results({ calls: times(1_024, () => ["orders", "increment", "count"]) }));
  await nodes.sleep(0);
  await group.collection(Orders).set("own", 1);
  equal((await Promise.all(flood)).flat().filter((one) => one === "overloaded").length, 2_048);

  const answers = [];
  for (let seq = 1; seq <= 5; seq++)
    answers.push(
      ...(await numbered(
        seq,
        ...times(1_001, (at) => ["doors", "acquire", "k", { claim: seq * 2_000 + at, wait: true }]),
      )),
    );
  deepEqual(answers.slice(5_000), [0, ...times(4, () => "overloaded")]);
  await (await group.collection(Doors).acquire("k")).release();
});

scenario("a watcher is closed once it is far behind, but not for its initial entries", async (nodes) => {
  const { send, group, close } = await serveOne(nodes);
  const stalled = await send({ watch: ["orders"] });
  for (let at = 0; at < 7; at++) await group.collection(Orders).set(`${at}`, LARGE);
  await nodes.sleep(2_000);
  await rejects(stalled.text(), /reset/);
  const slow = await send({ watch: ["orders", { initial: true }] });
  for (let at = 0; at < 7; at++) await group.collection(Orders).set("0", LARGE);
  await nodes.sleep(20_000);
  const text = slow.text();
  await nodes.sleep(100);
  await close();
  equal((await text).trim().split(/\n+/).length, 14);
});

scenario("`close` ends waits, finishes writes, and sends new requests elsewhere", async (nodes) => {
  const [{ call, numbered, send, close }] = await serveThree(nodes);
  const waiting = call("mails", "take", { worker: "w", waitMs: 5_000 });
  await nodes.sleep(100);
  const writing = numbered(1, ["orders", "increment", "count"]);
  await nodes.sleep(0);
  await nodes.within(500, close());
  deepEqual([await waiting, await writing, (await send({ calls: [] })).status], [{ jobs: [], running: [] }, [1], 503]);
});

scenario("a request whose `authorize` never returns is closed", async (nodes) => {
  const { send } = await serveOne(nodes, { authorize: () => new Promise(() => {}) });
  await rejects(nodes.within(11_000, send({ calls: [] })), /reset/);
});

scenario("a removed item that a codec decodes to a class instance reaches its caller", async (nodes) => {
  const codec = {
    name: "url",
    encode: (url: URL) => Buffer.from(`${url}`),
    decode: (bytes: Uint8Array) => new URL(`${Buffer.from(bytes)}`),
  };
  const { numbered } = await serveOne(nodes, { token: TOKEN, collections: [defineList("links", { codec })] });
  deepEqual(await numbered(1, ["links", "push", "http://localhost/a"], ["links", "pop"]), [1, "http://localhost/a"]);
});

scenario("many watchers share one burst of changes, and none is dropped for waiting its turn", async (nodes) => {
  const { send, group, close } = await serveOne(nodes);
  const texts = (await Promise.all(times(50, () => send({ watch: ["orders"] })))).map((response) => response.text());
  await group.collection(Orders).setMany(times(100, (at) => [`${at}`, "x".repeat(10_000)]));
  await nodes.sleep(100);
  await close();
  deepEqual(
    (await Promise.all(texts)).map((text) => text.trim().split("\n").length),
    times(50, () => 100),
  );
});

scenario("a watcher that waits for its client keeps no decoded value", async (nodes) => {
  const decoded: WeakRef<object>[] = [];
  const decode = (): { text: string } => {
    const value = { text: LARGE };
    decoded.push(new WeakRef(value));
    return value;
  };
  const Values = defineMap("values", { codec: { name: "large", encode: () => Uint8Array.of(1), decode } });
  const { send, group, close } = await serveOne(nodes, { token: TOKEN, collections: [Values] });
  const stalled = await Promise.all(times(5, () => send({ watch: ["values"] })));
  await group.collection(Values).set("a", { text: "" });
  await nodes.sleep(100);
  gc();
  ok(decoded.length >= stalled.length);
  equal(decoded.filter((value) => value.deref() !== undefined).length, 0);
  await close();
});

scenario("beyond 8,192 open requests, a gateway refuses immediately, until they have ended", async (nodes) => {
  let grant = new Promise<Grant>(() => {});
  const { send } = await serveOne(nodes, { authorize: () => grant });
  const open = Promise.allSettled(times(8_192, () => send({ calls: [] })));
  const refusal = await nodes.within(1, send({ calls: [] }));
  deepEqual([refusal.status, JSON.parse(await refusal.text()).error.code], [503, "overloaded"]);
  await open;
  grant = Promise.resolve({ id: "ada" });
  equal((await send({ calls: [] })).status, 200);
});

scenario("names, keys and values from a request reach neither headers nor log messages", async (nodes) => {
  const { send, close } = await serveOne(nodes);
  const text = "a\r\nforged: 1";
  const calls = [
    [text, "get", text],
    ["orders", text],
    ["orders", "set", text, text],
    ["stock", "set", text, text],
    ["mails", "take", { worker: text }],
  ];
  for (const body of [{ calls }, { [text]: 1 }, { watch: [text] }, { watch: ["orders", { prefix: text }] }])
    ok(![...(await send(body)).headers].join().includes("forged"));
  await close();
  ok(nodes.log.every(({ message }) => !message.includes("forged")));
});

scenario("a gateway without memory still renews leases, and sends a large answer later", async (nodes) => {
  const { send, numbered, group, close } = await serveOne(nodes);
  await group.collection(Items).push(LARGE);
  const [token] = await numbered(1, ["doors", "acquire", "k", { claim: 1 }]);
  const waiting = JSON.stringify({ consistency: "weak", atLeast: 1e9, timeoutMs: 3_000, calls: [["orders", "size"]] });
  for (let bytes = 2 ** 21; bytes >= 128; bytes /= 2) {
    for (let count = bytes === 2 ** 21 ? 32 : 3; count > 0; count--, await nodes.sleep(0))
      void send(waiting.padEnd(bytes));
  }
  equal((await send(waiting.padEnd(10_000))).status, 503);
  deepEqual(await numbered(undefined, ["doors", "renew", "k", { claim: 1 }]), [token]);
  deepEqual(await numbered(2, ["items", "shift"]), ["outcome-unknown"]);
  await nodes.sleep(3_000);
  deepEqual(await numbered(2, ["items", "shift"]), [LARGE]);
  void send(waiting);
  await nodes.sleep(10);
  await nodes.within(100, close());
});

scenario("remote writes that have timed out still leave room for the member's own", async (nodes) => {
  const all = await serveThree(nodes);
  const at = all.findIndex(({ group }) => group.isLeader);
  const [{ results, group }, names] = [all[at] ?? all[0], ["ada", "bob", "cyd"]];
  await group.collection(Orders).set("own", 0);
  nodes.cut(names.splice(at, 1), names);
  for (let count = 0; count < 5; count++)
    await results({ timeoutMs: 1, calls: times(1_024, () => ["orders", "delete", "a"]) });
  await rejects(group.collection(Orders).set("own", 1, { timeoutMs: 1 }), { code: "outcome-unknown" });
  nodes.heal();
});
