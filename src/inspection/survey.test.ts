import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { type Env, Problems, Scope, silentLogger, VirtualWorld } from "../env/index.ts";
import { hashBytes, Identity, Secret, UniqueId } from "../identity/index.ts";
import { createEndpoint, MemoryNetwork } from "../transport/index.ts";
import { InspectionServer } from "./server/inspection-server.ts";
import { type Survey, Surveyor } from "./survey.ts";
import { Visitor } from "./visit.ts";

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

/**
 * Surveys three nodes whose announced addresses cannot be reached.
 *
 * @param delaysMs - of the link to each published address
 * @param isSilent - packets to the announced addresses are dropped; otherwise the connection is refused
 */
async function survey(
  { delaysMs, isSilent }: { readonly delaysMs: readonly number[]; readonly isSilent: boolean },
  story: (look: () => Promise<Survey>, env: Env) => Promise<void>,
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
        needsProof: () => true,
        problems: new Problems(env.clock, silentLogger),
        onBug,
        read: async () => [],
        tell: () => reportOf(name),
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
    const visitor = new Visitor({ env, identity, transport, network, secrets });
    const addresses = NAMES.map(publishedAt);
    const surveyor = new Surveyor({ env, visitor, addresses, patienceMs: PATIENCE_MS, timeoutMs: 5_000 });
    await story(() => surveyor.look(), env);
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
