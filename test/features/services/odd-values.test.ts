// Whatever a schema returns or a handler throws, only that call fails.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { z } from "zod";
import { defineService, defineStream, Rejection } from "../../../src/index.ts";
import type { Schema } from "../../../src/wire/index.ts";
import { errorLog, failure, hold, nodes, underSeeds, Work } from "./kit.ts";

function schemaOf(validate: (value: unknown) => unknown): Schema<unknown> {
  return { "~standard": { version: 1, vendor: "test", validate } } as Schema<unknown>;
}

function raise(value: unknown): never {
  throw value;
}

const revoked = Proxy.revocable({}, {});
revoked.revoke();
const liar: object = new Proxy({}, { has: () => true, get: () => raise(liar), getPrototypeOf: () => raise(liar) });
const unreadable = (error: Error, key: string) => Object.defineProperty(error, key, { get: () => raise(liar) });
const THROWN: readonly unknown[] = [
  ...[undefined, Symbol("odd"), Object.create(null), revoked.proxy, liar],
  ...["message", "stack", "cause", "name"].map((key) => unreadable(new Error("odd"), key)),
  Object.assign(new Error(), { message: Symbol("odd") }),
  Object.assign(new Rejection("odd"), { reason: Object.create(null) }),
  ...["reason", "data"].map((key) => unreadable(new Rejection("odd"), key)),
];

describe("a schema of a service", () => {
  it("may report any issues, or throw anything, and the server keeps running", () =>
    underSeeds(async (sim) => {
      const [ada] = await nodes(sim, "ada");
      class ArktypePath extends Array {}
      const paths = [
        [ArktypePath.from(["user", 0]), ["user", 0]],
        [[{ key: { toString: 1 } }], ["?"]],
        [
          [null, Symbol("s"), "\ud83d"],
          ["null", "Symbol(s)", "\ufffd"],
        ],
        [null, []],
      ];
      let validate: () => unknown;
      ada.network.services.serve(defineService("work", { request: schemaOf(() => validate()) }), () => {});
      const client = ada.network.services.connect(Work);
      const issues = async () => (await failure(client.call(1), "schema-rejected", "not-applied")).details.issues;
      for (const [path, seen] of paths) {
        validate = () => ({ issues: ArktypePath.of({ message: "no", path }) });
        deepEqual(await issues(), [{ message: "no", path: seen }]);
      }
      for (const odd of THROWN) {
        for (validate of [() => raise(odd), () => ({ issues: [odd] }), () => ({ issues: odd ?? null })]) await issues();
      }
    }));

  it("rejects a request for which its transform throws", () =>
    underSeeds(async (sim) => {
      const [ada] = await nodes(sim, "ada");
      const parse = (text: unknown): unknown => JSON.parse(text as string);
      for (const request of [z.unknown().transform(parse), schemaOf((text) => ({ value: parse(text) }))]) {
        const call = ada.network.services.connect(defineService("work", { request })).call("{oops");
        const { details } = await failure(call, "schema-rejected", "not-applied");
        match(details.issues[0]?.message ?? "", /^the schema threw/);
      }
    }));
});

it("a consumer skips a value for which its schema throws anything", () =>
  underSeeds(async (sim) => {
    const [ada, bob] = await nodes(sim, "ada", "bob");
    const schema = schemaOf((at) => (at === "last" ? { value: at } : raise(THROWN[at as number])));
    const producer = ada.network.streams.produce(defineStream<unknown>("odd"));
    const consumer = bob.network.streams.consume(defineStream("odd", { schema }));
    await producer.when.subscribed();
    await producer.sendMany([...THROWN.keys(), "last"]);
    equal((await consumer[Symbol.asyncIterator]().next()).value, "last");
  }));

describe("a handler", () => {
  it("may throw anything, also from a getter of its reply, and the server keeps running", () =>
    underSeeds(async (sim) => {
      const { network } = await sim.addNode("ada", { logger: errorLog().logger });
      let handler: () => unknown;
      network.services.serve(Work, () => handler());
      const client = network.services.connect(Work);
      for (const odd of THROWN) {
        const reply = Object.defineProperty({}, "field", { enumerable: true, get: () => raise(odd) });
        for (handler of [() => raise(odd), async () => raise(odd), () => reply]) {
          await failure(client.call(1), "call-failed", "unknown");
        }
      }
    }));

  it("keeps the signal in a copy of its second argument", () =>
    underSeeds(async (sim) => {
      const [ada] = await nodes(sim, "ada");
      const { held } = hold(ada);
      const client = ada.network.services.connect(Work, { timeoutMs: 200 });
      const calls = [1, 2].map((request) => failure(client.call(request), "no-reply", "unknown"));
      await sim.sleep(100);
      const copies = [{ ...held[0]?.call }, Object.freeze(held[1]?.call)];
      equal(copies[0]?.signal?.aborted, false);
      await Promise.all([...calls, sim.sleep(200)]);
      for (const copy of copies) ok(copy?.signal?.aborted && copy.from?.id === ada.peerId);
    }));
});
