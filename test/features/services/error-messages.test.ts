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
