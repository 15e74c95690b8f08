import { deepEqual, match } from "node:assert/strict";
import { test } from "node:test";
import { clockOf, Problems, silentLogger } from "../env/index.ts";
import { hash, type PeerId } from "../identity/index.ts";
import { DialError } from "./types.ts";
import { UnreachablePeers } from "./unreachable-peers.ts";

test("a live but unreachable peer is reported with its address, until there is a link", () => {
  let nowMs = 0;
  const clock = clockOf({ wallMs: () => nowMs, monotonicUs: () => nowMs * 1_000 });
  const problems = new Problems(clock, silentLogger);
  const messages = (): string[] => problems.all.map(({ message }) => message);
  let relayLoss: string | undefined;
  const unreached = new UnreachablePeers(clock, problems, () => relayLoss);
  const ada = { id: hash("ada") as PeerId, addresses: ["172.17.0.2:7000"] };
  const fail = (times: number, everyMs: number, cause: unknown = new DialError("unreachable", "refused")): void => {
    for (let i = 0; i < times; i++, nowMs += everyMs) unreached.onFailed(ada, cause);
  };
  fail(12, 5_000);
  deepEqual(messages(), [], "it may be dead");
  unreached.onAlive(ada.id);
  fail(1, 0);
  match(messages().join(), /172\.17\.0\.2:7000; if it is running, set its `advertise` option/);
  unreached.onLinked(ada.id);
  deepEqual(messages(), []);
  fail(3, 50_000);
  fail(20, 5_000, new DialError("alpn-refused", "it is there, and wants no such link"));
  deepEqual(messages(), []);
  // If all hosts use the same port, the peer's loopback address leads to this node.
  fail(1, 0);
  unreached.onAlive(ada.id);
  fail(7, 5_000, new DialError("self", "this is ourselves; refused"));
  deepEqual(messages().length, 1);
  relayLoss = "the relay is gone";
  fail(1, 0);
  match(messages().join(), /172\.17\.0\.2:7000; the relay is gone$/);
});
