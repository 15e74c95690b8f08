import { rejects } from "node:assert/strict";
import { test } from "node:test";
import { defineList, defineMap } from "../../../src/collections/index.ts";
import { localCollections } from "../../../src/testing/index.ts";

const Counts = defineMap<string, number>("counts");
const Jobs = defineList<number>("jobs");

test("reads do not count toward a transaction's size, and too many writes fail at the call", async () => {
  const shop = localCollections();
  const [map, list] = [shop.collection(Counts), shop.collection(Jobs)];
  await shop.transaction((on) => {
    for (let at = 0; at < 1_100; at++) map.get(`${at}`.padEnd(1_000));
    on(list).push(1);
  });
  const short = shop.collection(defineList<number>("l"));
  const tooMany = shop.transaction((on) => {
    const writes = on(short);
    for (let at = 0; at <= 131_072; at++) writes.push(1);
  });
  await rejects(tooMany, { code: "too-large", message: /131073/ });
});
