/** Runs a scenario three times with the same assertions: on a member, on `localCollections` and through a client. */
import { ok } from "node:assert/strict";
import { test } from "node:test";
import type { Client } from "../../../src/client/index.ts";
import type { openClient } from "../../../src/client/internal/index.ts";
import type { CollectionDefinition, CollectionGroup } from "../../../src/index.ts";
import { localCollections } from "../../../src/testing/index.ts";
import { simulatedGateway } from "../../support/gateway.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { openTestedClient } from "../client/built.ts";
import { Doors, Jobs, Log, Mode, Owner, Ranks, Stock, Tags, Things, token } from "../client/setup.ts";
import { voter } from "../queues/setup.ts";

type Definitions = readonly CollectionDefinition<unknown>[];

export interface Stage {
  /** Branch on it only for a difference that the table in docs/reference/clients.md lists. */
  readonly subject: "member" | "local" | "client";
  /** The group behind the subject, to check its state, or to act as another process. It may open any definition. */
  readonly group: CollectionGroup;
  /** On `localCollections`, time passes only in these three functions. */
  sleep(ms: number): Promise<void>;
  soon(condition: () => boolean, ms?: number): Promise<void>;
  within<T>(ms: number, promise: Promise<T>): Promise<T>;
}

/**
 * @param play - `from` has the type of a client, because with `await`, a member's reads look the same
 * @param extra - what the gateway exposes besides the definitions of client/setup.ts
 * @param open - `openNodeClient` for what the portable client lacks
 */
export function parity(
  title: string,
  play: (from: Client, stage: Stage) => Promise<void>,
  extra: Definitions = [],
  open = openTestedClient,
): void {
  scenario(`member: ${title}`, async (nodes) => {
    const group = await voter(nodes, "member");
    await play(group as unknown as Client, stageOf("member", group, nodes.sleep.bind(nodes)));
  });

  test(`local: ${title}`, async () => {
    const group = localCollections();
    // `advance` yields only if a timer is due.
    const sleep = (ms: number) => new Promise(setImmediate).then(() => group.advance(ms));
    await play(group as unknown as Client, stageOf("local", group, sleep)).finally(() => group.close());
  });

  scenario(`client: ${title}`, async (nodes) => {
    const group = await voter(nodes, "member");
    const collections = [Stock, Things, Tags, Mode, Owner, Log, Ranks, Doors, Jobs, ...extra];
    const gateway = simulatedGateway({ group, collections, token });
    const client = connect(nodes, gateway.fetch, open);
    await play(client, stageOf("client", group, nodes.sleep.bind(nodes)));
    await client.close({ signal: AbortSignal.abort() });
    await gateway.close();
  });
}

function connect(nodes: Nodes, send: typeof fetch, open: typeof openClient): Client {
  const env = nodes.world.env("client");
  const own = { clock: env.clock, random: env.random, after: env.after.bind(env), warn: () => {} };
  return open(own, "http://127.0.0.1/", { token, fetch: send });
}

export { openNodeClient } from "../../../src/client/internal/index.ts";

function stageOf(subject: Stage["subject"], group: CollectionGroup, sleep: Stage["sleep"]): Stage {
  async function soon(condition: () => boolean, ms = 2_000): Promise<void> {
    for (let waitedMs = 0; !condition(); waitedMs += 10) {
      ok(waitedMs < ms, `not within ${ms} ms: ${condition}`);
      await sleep(10);
    }
  }
  async function within<T>(ms: number, promise: Promise<T>): Promise<T> {
    let isSettled = false;
    promise.finally(() => (isSettled = true)).catch(() => {});
    await soon(() => isSettled, ms);
    return promise;
  }
  return { subject, group, sleep, soon, within };
}

/** A member's property is a client's method. */
export async function read<T>(property: () => Promise<T>): Promise<T> {
  return typeof property === "function" ? property() : property;
}
