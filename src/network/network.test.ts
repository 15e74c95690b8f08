import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { EventEmitter } from "node:events";
import { describe, test } from "node:test";
import { inspect } from "node:util";
import { type Logger, MosaikError, silentLogger } from "../env/index.ts";
import { defineStream } from "../streams/index.ts";
import { Network } from "./network.ts";
import { checkNetworkOptions, type NetworkOptions, warnOfOptions } from "./options.ts";

const check = (options: unknown, name: unknown = "shop") =>
  checkNetworkOptions(name as string, options as NetworkOptions, silentLogger);
const secret = "0123456789abcdef";

describe("a wrong option is answered with the right one", () => {
  const rows: readonly (readonly [string, object, RegExp])[] = [
    ["bootstap", { bootstap: "a:1" }, /did you mean `bootstrap`/],
    ["datadir", { datadir: "/data" }, /did you mean `dataDir`/],
    ["port", { port: 7000 }, /set the host and port with `listen`/],
    ["peers", { peers: ["a:1"] }, /pass the addresses of other nodes in `bootstrap`/],
    ["maxVoters", { maxVoters: 3 }, /pass it to `network\.groups\.join\(name, options\)`/],
    ["colour", { colour: "red" }, /valid options are secret, listen/],
    ["secret", { secret: "" }, /empty string; check for an empty environment variable/],
    ["secret", { secret: "short" }, /at least 16 characters, got 5/],
    ["secret", { secret: 1234567890123456 }, /at least 16 characters, got 1234567890123456/],
    ["secret", { secret: [secret, undefined] }, /got undefined/],
    ["listen", { listen: 7000 }, /as in `0\.0\.0\.0:7000`, got 7000/],
    ["listen", { listen: "7000" }, /`7000` has no host; use `127\.0\.0\.1:7000`/],
    ["listen", { listen: ":7000" }, /`:7000` has no host/],
    ["listen", { listen: "*:7000" }, /use `0\.0\.0\.0:7000` for all interfaces/],
    ["listen", { listen: "" }, /got an empty string; omit it/],
    ["listen", { listen: "::1:7000" }, /as in `\[::1\]:7000`/],
    ["bootstrap", { bootstrap: "orders-0" }, /`orders-0` has no port; add one, as in `orders-0:7000`/],
    ["bootstrap", { bootstrap: "http://orders-0:7000/" }, /remove `http:\/\/` and the path/],
    ["bootstrap", { bootstrap: "a:1, orders-1" }, /`orders-1` has no port/],
    ["bootstrap", { bootstrap: '"a:1"' }, /remove the quotes/],
    ["bootstrap", { bootstrap: "::1:7000" }, /as in `\[::1\]:7000`/],
    ["bootstrap", { bootstrap: "a:99999" }, /not a number up to 65535/],
    ["bootstrap", { bootstrap: "ada@a:1" }, /64 hex digits/],
    ["bootstrap", { bootstrap: { host: "a" } }, /array of strings, got an object/],
    ["bootstrap", { bootstrap: ["a:1", undefined] }, /got an array that contains undefined/],
    ["advertise", { advertise: "a" }, /`a` has no port/],
    ["nodeName", { nodeName: "two\nlines" }, /one line of at most 128 bytes/],
    ["nodeName", { nodeName: 5 }, /must be a string, got 5/],
    ["dataDir", { dataDir: "" }, /got an empty string; to keep everything in memory, pass `storage: "memory"`/],
    ["storage", { storage: "file" }, /must be `memory`.*pass a `dataDir`/],
    ["storage", { storage: "memory", dataDir: "data" }, /has a `dataDir`: remove one of them/],
    ["dataDir", { dataDir: new URL("file:///data") }, /fileURLToPath\(url\)/],
    ["attributes", { attributes: { port: 80 } }, /got 80 for `port`/],
    ["attributes", { attributes: "a=b" }, /an object of strings, got a string/],
    ["tags", { tags: { eu: true } }, /array of strings, got an array that contains an object/],
    ["punch", { punch: true }, /needs `relay: true`/],
    ["logger", { logger: {} }, /like `console` or pino; pass `false` to disable logging/],
    ["logger", { logger: "debug" }, /`debug`, `info`, `warn`, `error`/],
  ];
  for (const [option, options, message] of rows) {
    test(`${option}: ${JSON.stringify(Object.values(options)[0])}`, () => {
      throws(
        () => check(options),
        (error) => {
          ok(MosaikError.is(error, "bad-option"), `${error}`);
          equal(error.details.option, option);
          match(error.message, message);
          return true;
        },
      );
    });
  }

  test("no message has a password or a secret", () => {
    const hush = "hush-hush-hush";
    for (const options of [
      { bootstrap: `redis://user:${hush}@a:1` },
      { bootstrap: `user:${hush}@a:1` },
      { secret: hush },
    ]) {
      throws(
        () => check(options),
        ({ message }: Error) => !message.includes("hush"),
      );
    }
  });

  test("the arguments themselves", () => {
    for (const name of [null, { secret }, 5])
      throws(() => check({}, name), /write `Network\.create\("shop", options\)`/);
    for (const options of ["a:1", null, [], Promise.resolve({})])
      throws(() => check(options), /`options` must be an object/);
    throws(() => check({ listen: "0.0.0.0:1", insecure: "true" }), /`insecure: true` \(got a string\)/);
  });
});

describe("options as files, shells and manifests give them", () => {
  test("addresses with line ends and spaces between them", () => {
    const bootstrap = ["a:1", "b:2"];
    for (const text of [
      "a:1,b:2",
      "a:1, b:2,",
      "a:1 b:2",
      "a:1\nb:2\n",
      "a:1\r\nb:2\r\n",
      "A:1 B:2 a:1",
      [" a:1", "b:2 "],
    ]) {
      deepEqual(check({ bootstrap: text }).bootstrap, bootstrap);
      deepEqual(check({ advertise: text }).advertise, bootstrap);
    }
  });

  test("an address to listen on, with its line end", () => {
    equal(check({ listen: "LOCALHOST:7000\n" }).listen, "localhost:7000");
  });

  test("a variable that is set to nothing is no option, where nothing is a choice", () => {
    const { bootstrap, advertise, tags } = check({ bootstrap: "", advertise: " ", tags: "" });
    deepEqual({ bootstrap, advertise, tags }, { bootstrap: [], advertise: undefined, tags: [] });
    deepEqual(check({ advertise: [] }).advertise, []);
  });
});

describe("what is allowed and seldom meant is in the log", () => {
  const warnings = (options: NetworkOptions): string[] => {
    const heard: string[] = [];
    const logger: Logger = { ...silentLogger, warn: (_, message) => heard.push(message) };
    warnOfOptions(options, check({ ...options, logger }));
    return heard;
  };

  test("a node that no other host can reach", () => {
    match(warnings({ bootstrap: "orders-0:7000" })[0] ?? "", /listens only on loopback/);
    deepEqual(warnings({ bootstrap: "127.0.0.1:7000,localhost:1,[::1]:7" }), []);
    deepEqual(warnings({ bootstrap: "orders-0:7000", secret }), []);
    deepEqual(warnings({ bootstrap: "orders-0:7000", listen: "127.0.0.1:0" }), []);
  });

  test("a folder called `~`", () => {
    match(warnings({ dataDir: "~/data" })[0] ?? "", /as a literal path/);
    deepEqual(warnings({ dataDir: "/data/~" }), []);
  });
});

describe("what programs do with a network", () => {
  test("its methods are handed on by themselves", async () => {
    const network = await Network.create("shop", { listen: "127.0.0.1:0", logger: false });
    const signals = new EventEmitter();
    const { status } = network;
    equal(status().ready, true);
    signals.once("SIGTERM", network.close);
    signals.emit("SIGTERM", "SIGTERM", 15);
    equal(await network.closed, undefined);
    equal(status().ready, false);
  });

  test("what is printed of it and its groups is how they are", async () => {
    await using network = await Network.create("shop", { listen: "127.0.0.1:0", logger: false });
    const group = network.groups.join("cron", { expect: 1 });
    await group.when.online();
    match(inspect(group), /name: 'cron',\s+state: 'online',\s+isLeader: true/);
    deepEqual(JSON.parse(JSON.stringify({ network })).network.groups, network.status().groups);
  });

  test("a wait without its call, or with a wrong limit, is answered with the right one", async () => {
    await using network = await Network.create("shop", { listen: "127.0.0.1:0", logger: false });
    const ready = network.when.ready as (...values: unknown[]) => Promise<void>;
    const found = network.discovery.when.found as (...values: unknown[]) => Promise<unknown>;
    const refused = (attempt: () => unknown, message: RegExp) => rejects(async () => attempt(), { message });
    await refused(() => ready, /write `await ….when\.ready\(\)`/);
    await refused(() => found, /write `await ….when\.found\(\)`/);
    await refused(() => ready(5_000), /timeoutMs: 5000/);
    await refused(() => found(3), /write `\{ minimumOf: 3 \}`/);
    await refused(() => network.discovery.dial(""), /addresses` has no address/);
    await refused(() => network.close((() => {}) as never), /callbacks are not supported/);
    equal(network.status().ready, false, "it is closed all the same");
  });

  test("one object has the options of all calls, and a close always closes", async () => {
    const network = await Network.create("shop", { listen: "127.0.0.1:0", logger: false });
    const stream = defineStream<number>("prices");
    const consumer = network.streams.consume(stream);
    const producer = network.streams.produce(stream);
    const options = { signal: AbortSignal.timeout(60_000), timeoutMs: 5_000 };
    await producer.send(1, options);
    equal(await consumer.receive(options), 1);
    await producer.close(options);
    await network.close({ timeoutMs: 5_000 } as object);
    equal(await network.closed, undefined);
  });
});

describe("a network that is not there yet", () => {
  test("is not made by `new`", () => {
    throws(() => new (Network as unknown as new (name: string) => unknown)("shop"), /write `await Network\.create/);
  });

  test("says that it has to be awaited", async () => {
    const promise = Network.create("shop", { listen: "127.0.0.1:0", logger: false });
    const hasty = promise as unknown as Network;
    for (const use of [() => hasty.groups, () => hasty.streams, () => hasty.close(), () => hasty.status()]) {
      throws(use, { code: "bad-option", message: /write `await Network\.create/ });
    }
    const network = await promise;
    ok((network as object) instanceof (Network as unknown as new () => object));
    ok(!({} instanceof (Network as unknown as new () => object)));
    await network.close();
  });
});
