import { deepEqual } from "node:assert/strict";
import { defineMap } from "../../../src/collections/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { three } from "./members.ts";

const Seats = defineMap<string, number>("seats");

scenario("of concurrent transactions that find a key absent, only one creates it", async (nodes) => {
  const groups = await three(nodes);
  const calls = groups.map((group, guest) => {
    const seats = group.collection(Seats);
    return group.transaction((on) => {
      if (seats.has("1a")) return false;
      on(seats).set("1a", guest);
      return true;
    });
  });
  deepEqual((await Promise.all(calls)).map(({ result }) => result).sort(), [false, false, true]);
});
