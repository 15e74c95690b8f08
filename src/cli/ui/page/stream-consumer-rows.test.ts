import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import type { StreamLinkSummary, StreamSummary } from "../../../inspection/index.ts";
import { consumptionsOf } from "./stream-consumer-rows.ts";

function link(producer: string, consumer: string, share: number | null, more: Partial<StreamLinkSummary> = {}) {
  return { producer, consumer, consumerId: `id of ${consumer}`, sent: 10, missed: 0, queued: 0, share, ...more };
}

function stream(name: string, links: readonly StreamLinkSummary[], consumers?: readonly string[]): StreamSummary {
  const namesOf = (end: "producer" | "consumer") => [...new Set(links.map((one) => one[end]))];
  return {
    ...{ name, links, sent: 0, missed: 0 },
    producers: namesOf("producer"),
    consumers: consumers ?? namesOf("consumer"),
  };
}

test("the slowest consumer comes first, with all producers that it reads", () => {
  const prices = stream("prices", [
    link("ada", "bob", 1, { sent: 900 }),
    link("cyd", "bob", 0, { sent: 0, missed: 100, queued: 7 }),
    link("ada", "eve", 0.25),
    link("ada", "cyd", 1),
  ]);
  const rows = consumptionsOf([stream("news", [link("ada", "bob", null)]), prices]);
  deepEqual(
    rows.map(({ stream: name, name: consumer, producers, share }) => [name, consumer, producers?.join(), share]),
    [
      ["prices", "eve", "ada", 0.25],
      ["prices", "bob", "ada,cyd", 0.9],
      ["news", "bob", "ada", undefined],
      ["prices", "cyd", "ada", 1],
    ],
  );
  deepEqual([rows[1]?.missed, rows[1]?.queued], [100, 7]);
});

test("two consumers of one name are two, and the slow one is seen", () => {
  const twins = [link("ada", "host", 1), link("ada", "host", 0.5, { consumerId: "another" })];
  deepEqual(
    consumptionsOf([stream("prices", twins)]).map(({ id, share }) => [id, share]),
    [
      ["another", 0.5],
      ["id of host", 1],
    ],
  );
});

test("a stream without consumers or producers has a row", () => {
  const unread = { ...stream("unread", []), producers: ["ada"] };
  const unsent = stream("unsent", [], ["bob"]);
  const ends = consumptionsOf([unread, unsent]).map(({ name, producers }) => [name, producers]);
  deepEqual(ends, [
    [undefined, ["ada"]],
    ["bob", []],
  ]);
});
