import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { FakeSearch } from "../../test/features/inspection/fake-search.ts";
import { type Env, Problems, Scope, silentLogger, VirtualWorld } from "../env/index.ts";
import { hashBytes, Identity, Secret, UniqueId } from "../identity/index.ts";
import { createEndpoint, MemoryNetwork } from "../transport/index.ts";
import { InspectionClient } from "./inspection-client.ts";
import { NodeSearch } from "./node-search.ts";
import { InspectionServer } from "./server/inspection-server.ts";
import { type Survey, Surveyor } from "./survey.ts";

const NAMES = ["ada", "bob", "cyd"];
const PATIENCE_MS = 1_500;
const network = UniqueId.from("shop");
const secrets = [new Secret("a secret that is long enough")];
const identityOf = (name: string): Identity => Identity.fromSeed(hashBytes(name));
/** Where a node is reached. */
const publishedAt = (name: string): string => `10.0.0.${NAMES.indexOf(name) + 1}:7000`;
/** What a node in a container announces. */
const announcedBy = (name: string): string => `172.17.0.${NAMES.indexOf(name) + 1}:7000`;

function reportOf(name: string): object {
  const peers = NAMES.filter((other) => other !== name);
  return {
    ...{ version: 1, atMs: 0, id: identityOf(name).peerId, name, addresses: [announcedBy(name)], software: "1" },
    ...{ isReady: true, upMs: 1, problems: [], groups: [] },
    peers: peers.map((peer) => ({ id: identityOf(peer).peerId, name: peer, addresses: [announcedBy(peer)] })),
  };
}

interface Setup {
  readonly delaysMs?: readonly number[];
  readonly isSilent?: boolean;
  readonly fake?: FakeSearch;
  readonly at?: readonly string[];
}

/**
 * Surveys three nodes whose announced addresses cannot be reached.
 *
 * @param delaysMs - of the link to each published address
 * @param isSilent - packets to the announced addresses are dropped; otherwise the connection is refused
 */
async function survey(
  { delaysMs = [], isSilent = true, fake, at }: Setup,
  story: (look: () => Promise<Survey>, env: Env, hellos: readonly string[]) => Promise<void>,
): Promise<void> {
  const world = new VirtualWorld({ seed: 1 });
  await world.run(async () => {
    const env = world.env("all");
    const delayUs = (from: string, to: string): number =>
      1_000 *
      Math.max(0, ...NAMES.map((name, at) => ([from, to].includes(publishedAt(name)) ? (delaysMs[at] ?? 0) : 0)));
    const wire = new MemoryNetwork({ conditions: { delayUs } });
    const onBug = (cause: unknown): void => ok(false, String(cause));
    const closing: (() => Promise<unknown>)[] = [];
    const hellos: string[] = [];
    for (const name of NAMES) {
      const identity = identityOf(name);
      const transport = wire.transport({ env, identity, address: publishedAt(name) });
      const common = { env, selfId: identity.peerId, transport, network, secrets, logger: silentLogger, onBug };
      const endpoint = createEndpoint(common);
      const scope = new Scope(env, onBug);
      new InspectionServer({
        clock: env.clock,
        scope,
        admission: { isRequired: false, admits: () => true, decide: () => ({ type: "admitted", untilMs: 0, by: [] }) },
        needsProof: () => hellos.push(name) > 0,
        problems: new Problems(env.clock, silentLogger),
        onBug,
        recover: async () => [],
        read: async () => [],
        documentFor: () => reportOf(name),
        awaitVerdicts: async () => {},
      }).offer(endpoint);
      await endpoint.listen();
      if (isSilent) wire.silence(announcedBy(name));
      closing.push(
        () => scope.close(),
        () => endpoint.close(),
      );
    }
    const identity = identityOf("visitor");
    const transport = wire.transport({ env, identity, address: "10.9.9.9:1" });
    const visitor = new InspectionClient({ env, identity, transport, network, secrets });
    const addresses = at ?? (fake === undefined ? NAMES.map(publishedAt) : []);
    const search = fake && new NodeSearch({ env, bootstrap: "dht", open: fake.open, timeoutMs: 30_000 });
    const surveyor = new Surveyor({
      env,
      inspector: visitor,
      addresses,
      search,
      graceMs: PATIENCE_MS,
      timeoutMs: 5_000,
    });
    await story(() => surveyor.poll(), env, hellos);
    await visitor.close();
    for (const close of closing) await close();
    equal(wire.connectionCount, 0, "nothing is left");
  });
}

const answeredIn = ({ reports }: Survey): readonly string[] => reports.map(({ name }) => name).sort();

for (const isSilent of [true, false]) {
  const announced = isSilent ? "do not answer" : "refuse connections";
  test(`nodes behind published ports answer, though their announced addresses ${announced}`, async () => {
    await survey({ delaysMs: [1, 20, 50], isSilent }, async (look, env) => {
      for (const _ of [1, 2]) {
        const sinceUs = env.clock.monotonicUs();
        const seen = await look();
        deepEqual([answeredIn(seen), seen.unasked], [NAMES, []]);
        ok(env.clock.monotonicUs() - sinceUs < PATIENCE_MS * 1_000, "nobody waits for the announced addresses");
      }
    });
  });
}

const recordOf = (name: string, address = publishedAt(name)) => ({ id: identityOf(name).peerId, address });

/** The survey, and the virtual time that it took. */
async function timed(look: () => Promise<Survey>, { clock }: Env): Promise<Survey & { readonly ms: number }> {
  const sinceUs = clock.monotonicUs();
  return { ...(await look()), ms: (clock.monotonicUs() - sinceUs) / 1_000 };
}

test("a survey waits for a slow search, and neither shows nor redials the records of nodes that are gone", async () => {
  const fake = new FakeSearch();
  await survey({ fake }, async (look, env) => {
    const gone = recordOf("gone", announcedBy("ada"));
    env.after(1_000, () => fake.change({ found: [gone] }));
    env.after(12_000, () =>
      fake.change({ found: [gone, recordOf("gone too", announcedBy("bob")), ...NAMES.map((name) => recordOf(name))] }),
    );
    const first = await timed(look, env);
    deepEqual([answeredIn(first), first.unasked, fake.looks], [NAMES, [], 2]);
    ok(first.ms < 14_000, `it does not wait for the end of the search: ${first.ms} ms`);
    const second = await timed(look, env);
    deepEqual([answeredIn(second), second.ms < PATIENCE_MS], [NAMES, true]);
  });
});

test("a host that replays a record gets no hello, and does not hide the real node", async () => {
  const fake = new FakeSearch();
  await survey({ fake }, async (look, _env, hellos) => {
    const replayed = recordOf("ada", publishedAt("bob"));
    fake.change({ found: [replayed], isSettled: true });
    const { reports, unasked } = await look();
    deepEqual([reports, unasked.map(({ failure }) => failure), hellos], [[], ["replaced"], []]);
    fake.change({ found: [replayed, recordOf("ada")] });
    deepEqual([answeredIn(await look()), hellos.includes("bob")], [["ada"], false]);
  });
});

test("a survey says why a search found nothing, as soon as it is over", async () => {
  const rows = [
    [{ isSettled: true }, 4_000, /^has no record of this network: check the network's name and secret/],
    [{ problem: "no router answers" }, 4_000, /^cannot be searched: no router answers$/],
    [{}, 30_000, /^did not answer in time/],
  ] as const;
  for (const [change, afterMs, message] of rows) {
    const fake = new FakeSearch();
    await survey({ fake }, async (look, env) => {
      env.after(4_000, () => fake.change(change));
      const { unasked, ms } = await timed(look, env);
      deepEqual([unasked.map(({ address }) => address), Math.round(ms / 1_000) * 1_000], [["dht"], afterMs]);
      match(unasked[0]?.message ?? "", message);
    });
  }
});

test("a survey that reaches no announced node gives advice, and omits their loopback addresses", async () => {
  const fake = new FakeSearch();
  await survey({ fake }, async (look) => {
    fake.change({ found: [recordOf("ada", "127.0.0.1:7000"), recordOf("ada", announcedBy("ada"))], isSettled: true });
    const { unasked } = await look();
    deepEqual(
      unasked.map(({ address }) => address),
      [announcedBy("ada"), "dht"],
    );
    match(unasked[1]?.message ?? "", /`advertise`.*relay/);
  });
});

test("at `ID@host:port`, a survey accepts only the node with that id", async () => {
  const pinned = (name: string, host = name): string => `${identityOf(name).peerId}@${publishedAt(host)}`;
  await survey({ at: [pinned("ada", "bob")] }, async (look, _env, hellos) => {
    const { reports, unasked } = await look();
    deepEqual([reports, unasked.map(({ failure }) => failure), hellos], [[], ["replaced"], []]);
  });
  await survey({ at: [...NAMES.map((name) => pinned(name)), publishedAt("ada")] }, async (look) => {
    for (const _ of [1, 2]) {
      const seen = await look();
      deepEqual([answeredIn(seen), seen.unasked], [NAMES, []]);
    }
  });
});
