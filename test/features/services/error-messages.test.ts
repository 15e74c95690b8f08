import { match } from "node:assert/strict";
import { it } from "node:test";
import { z } from "zod";
import { defineService } from "../../../src/index.ts";
import { failure, nodes, underSeeds } from "./kit.ts";

it("names the field of a request that does not match its schema", () =>
  underSeeds(async (sim) => {
    const [ada] = await nodes(sim, "ada");
    const client = ada.network.services.connect(defineService("price", { request: z.object({ count: z.int() }) }));
    const { message } = await failure(client.call({ count: 0.5 }), "schema-rejected", "not-applied");
    match(message, /^the request to service `price` does not match its schema at "count"/);
  }));

it("reports that a schema is async, on either side", () =>
  underSeeds(async (sim) => {
    const [ada] = await nodes(sim, "ada");
    const { services } = ada.network;
    const schema = z.number().refine(async () => true);
    services.serve(defineService("checked", { request: schema }), () => {});
    services.serve(defineService<number, number>("plain"), () => 1);
    for (const [name, options, outcome] of [
      ["plain", { request: schema }, "not-applied"],
      ["plain", { reply: schema }, "applied"],
      ["checked", {}, "not-applied"],
    ] as const) {
      const call = services.connect(defineService<number, number>(name, options as never)).call(1);
      match((await failure(call, "schema-rejected", outcome)).message, /must be synchronous, but returned a promise/);
    }
  }));
