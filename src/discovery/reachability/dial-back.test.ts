import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { idOf, range } from "../../../test/features/discovery/fixtures.ts";
import { Problems, Scope, silentLogger, VirtualWorld } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Link } from "../../wire/index.ts";
import type { LinkTable, Neighbour } from "../gossip/link-table.ts";
import { type DialBackResult, FRAME, GOSSIP_FRAMES } from "../gossip/messages.ts";
import { DialBackServer } from "./dial-back-server.ts";
import { Reachability } from "./reachability.ts";

interface Sent {
  readonly to: PeerId;
  readonly kind: number;
  readonly payload: Uint8Array;
}

/** A link that records the frames sent over it. */
function linkOf(number: number, sent: Sent[]): Link {
  const to = idOf(number);
  const send = (kind: number, payload: Uint8Array): boolean => {
    sent.push({ to, kind, payload });
    return true;
  };
  return { remoteId: to, remoteAddress: `10.0.0.${number}:50000`, isOpen: true, send } as unknown as Link;
}

function inWorld(name: string, body: (world: VirtualWorld, scope: Scope) => Promise<void>): void {
  test(name, async () => {
    const world = new VirtualWorld({ seed: 1, virtualMsMax: 20_000_000 });
    await world.run(async () => {
      const scope = new Scope(world.env("n1"), (cause) => world.fail(cause));
      await body(world, scope);
      await scope.close();
    });
  });
}

inWorld(
  "neighbours that ask without end are dialled back at a bounded rate, where they say they are",
  async (_, scope) => {
    const dialled: string[] = [];
    const sent: Sent[] = [];
    const server = new DialBackServer({
      scope,
      addressesOf: (id) =>
        id === idOf(1) ? range(20).map((port) => `10.0.0.1:${port}`) : ["10.0.0.2:1", "10.0.0.2:2"],
      provesIdAt: async (_id, address) => {
        dialled.push(address);
        return address === "10.0.0.2:1";
      },
    });
    const [greedy, modest] = [linkOf(1, sent), linkOf(2, sent)];
    const all = [...range(20).map((port) => `10.0.0.1:${port}`), "192.0.2.1:80"];
    for (let ms = 0; ms < 60_000; ms += 100) {
      server.onRequest(greedy, [...all].reverse());
      if (ms === 1_000) server.onRequest(modest, ["192.0.2.1:80", "10.0.0.2:1", "10.0.0.2:2"]);
      await scope.sleep(100);
    }
    ok(!dialled.includes("192.0.2.1:80"), "it has not signed that address");
    ok(dialled.length >= 30 && dialled.length <= 60, `${dialled.length} addresses in a minute`);
    const answers = sent
      .filter(({ to }) => to === idOf(2))
      .map(({ payload }) => GOSSIP_FRAMES.dialBackResult.decode(payload));
    deepEqual(answers, [
      new Map([
        ["10.0.0.2:1", true],
        ["10.0.0.2:2", false],
      ]),
    ]);
  },
);

inWorld("hundreds of neighbours that ask at once share one budget, and some get no answer", async (_, scope) => {
  let [inFlight, most, served] = [0, 0, 0];
  const provesIdAt = async (): Promise<boolean> => {
    most = Math.max(most, ++inFlight);
    await scope.sleep(3_000);
    inFlight--;
    served++;
    return true;
  };
  const server = new DialBackServer({ scope, addressesOf: () => ["10.0.0.1:1"], provesIdAt });
  for (const number of range(300)) server.onRequest(linkOf(number, []), ["10.0.0.1:1"]);
  await scope.sleep(33_500);
  ok(served >= 30 && served <= 31, `${served} addresses in 33 s`);
  await scope.sleep(60_000);
  deepEqual([most, served], [3, 64]);
});

inWorld("twenty neighbours with silent addresses leave room for another one", async (_, scope) => {
  const sent: Sent[] = [];
  const addresses = range(8).map((port) => `10.0.0.1:${port}`);
  const provesIdAt = (): Promise<boolean> => scope.sleep(3_000).then(() => false);
  const server = new DialBackServer({ scope, addressesOf: () => addresses, provesIdAt });
  const [greedy, modest] = [range(20).map((number) => linkOf(number, [])), linkOf(21, sent)];
  for (let s = 0; s < 600; s++) {
    for (const link of greedy) server.onRequest(link, addresses);
    if (s % 60 === 30) server.onRequest(modest, addresses);
    await scope.sleep(1_000);
  }
  ok(sent.length >= 9, `${sent.length} answers to 10 questions`);
});

inWorld("neither a reply nor its timing reveals whether a third party's port is open", async (_, scope) => {
  const sent: Sent[] = [];
  const timesMs: number[] = [];
  const [closed, open, silent] = ["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"];
  const outcome = new Map([
    [closed, { ms: 1, isReached: false }],
    [open, { ms: 2, isReached: undefined }],
    [silent, { ms: 3_000, isReached: undefined }],
  ]);
  const server = new DialBackServer({
    scope,
    addressesOf: () => [...outcome.keys()],
    provesIdAt: async (_id, address) => {
      await scope.sleep(outcome.get(address)?.ms ?? 0);
      return outcome.get(address)?.isReached;
    },
  });
  const answers: DialBackResult[] = [];
  for (const [i, address] of [closed, open, silent].entries()) {
    server.onRequest(linkOf(i + 1, sent), [address]);
    let ms = 0;
    for (; sent.length <= i; ms += 100) await scope.sleep(100);
    timesMs.push(ms);
    answers.push(GOSSIP_FRAMES.dialBackResult.decode(sent[i]?.payload ?? new Uint8Array()));
  }
  deepEqual(answers, [new Map([[closed, false]]), new Map([[open, false]]), new Map([[silent, false]])]);
  equal(new Set(timesMs).size, 1, `${timesMs} ms`);
});

inWorld(
  "an address on the requester's host is reported as unreachable after three inconclusive dials",
  async (_, scope) => {
    const sent: Sent[] = [];
    const address = "10.0.0.1:443";
    const server = new DialBackServer({ scope, addressesOf: () => [address], provesIdAt: async () => undefined });
    for (const answers of [0, 0, 1]) {
      server.onRequest(linkOf(1, sent), [address]);
      await scope.sleep(15_000);
      equal(sent.length, answers);
    }
    deepEqual(GOSSIP_FRAMES.dialBackResult.decode(sent[0]?.payload ?? new Uint8Array()), new Map([[address, false]]));
  },
);

inWorld("unsolicited results are ignored", async (world, scope) => {
  const sent: Sent[] = [];
  const [stranger, neighbour] = [linkOf(1, sent), linkOf(2, sent)];
  const problems = new Problems(world.env("n1").clock, silentLogger);
  const messages = (): string[] => problems.all.map(({ message }) => message);
  const links = { all: () => [{ link: neighbour } as Neighbour] } as unknown as LinkTable;
  const common = { env: world.env("n1"), scope, links, problems, peerCount: () => 2 };
  let orders = 0;
  const reachability = new Reachability({ ...common, onReached: () => orders++ });
  const [inner, outer] = ["172.17.0.2:7000", "203.0.113.1:7000"];
  const told = [inner, outer];
  const nowhere: DialBackResult = new Map(told.map((address) => [address, false]));
  deepEqual(reachability.order(told), told);

  for (let i = 0; i < 9; i++) for (const link of [stranger, neighbour]) reachability.onResult(link, nowhere);
  deepEqual(messages(), [], "nobody was asked yet");
  for (let failures = 0; failures < 2; failures++) {
    deepEqual(messages(), []);
    while (sent.length === failures) await scope.sleep(100);
    for (let i = 0; i < 9; i++) reachability.onResult(neighbour, nowhere);
  }
  deepEqual(new Set(sent.map(({ to, kind }) => `${to} ${kind}`)), new Set([`${idOf(2)} ${FRAME.dialBack}`]));
  deepEqual(GOSSIP_FRAMES.dialBack.decode(sent[0]?.payload ?? new Uint8Array()), told);
  equal(messages().length, 1);

  while (sent.length < 3) await scope.sleep(100);
  reachability.onResult(neighbour, new Map([["192.0.2.1:80", true]]));
  equal(messages().length, 1, "that is no address of this node");
  while (sent.length < 4) await scope.sleep(100);
  reachability.onResult(
    neighbour,
    new Map([
      [inner, false],
      [outer, true],
    ]),
  );
  deepEqual([messages(), orders, reachability.order(told)], [[], 1, [outer, inner]]);

  const asked = sent.length;
  await scope.sleep(400_000);
  equal(sent.length, asked, "it asks rarely once it was reached");
  reachability.order([inner]);
  await scope.sleep(5_000);
  equal(sent.length, asked + 1, "and again when its addresses change");
});

inWorld(
  "one false positive among six neighbours neither hides the problem nor puts a dead address first",
  async (world, scope) => {
    const env = world.env("n1");
    const problems = new Problems(env.clock, silentLogger);
    const [outer, dead] = ["203.0.113.1:7000", "172.17.0.2:7000"];
    let isOpen = false;
    const neighbours = range(6).map((number) => {
      const result = (): DialBackResult =>
        new Map([
          [outer, isOpen],
          [dead, number === 1],
        ]);
      const send = (): boolean => {
        scope.after(3_000, () => reachability.onResult(link, result()));
        return true;
      };
      const link = { ...linkOf(number, []), send } as unknown as Link;
      return { link } as Neighbour;
    });
    const links = { all: () => [...neighbours] } as unknown as LinkTable;
    const reachability = new Reachability({
      isRelay: true,
      env,
      scope,
      links,
      problems,
      peerCount: () => 6,
      onReached: () => {},
    });
    reachability.order([outer, dead]);
    await scope.sleep(900_000);
    equal(problems.all[0]?.message.split("; ").at(-1), "a relay must be reachable by all other nodes");
    for (let minutes = 0; minutes < 120; minutes++) {
      equal(problems.all.length, 1, `after ${minutes} minutes more`);
      deepEqual(reachability.order([outer, dead]), [outer, dead]);
      await scope.sleep(60_000);
    }
    isOpen = true;
    await scope.sleep(300_000);
    equal(problems.all.length, 0, "the port is open now");

    neighbours.length = 0;
    deepEqual(reachability.order([dead, outer]), [outer, dead]);
    await scope.sleep(3_700_000);
    deepEqual(reachability.order([dead, outer]), [dead, outer], "nobody has reached it for an hour");
  },
);
