// The fetching of keys, on virtual time.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { test } from "node:test";
import { isRefusal, isUndecided, PEER } from "../../../test/support/access/verdicts.ts";
import type { Ticket } from "../../discovery/index.ts";
import { type Env, VirtualWorld } from "../../env/index.ts";
import { issueJwt, jwtValidatorWith } from "./index.ts";

const ISSUER = "https://issuer.shop.example";
const MINUTE = 60_000;

const [FIRST, SECOND] = ["first", "second"].map((kid) => {
  const { privateKey, publicKey } = generateKeyPairSync("ed25519");
  return {
    own: { ...privateKey.export({ format: "jwk" }), kid },
    shown: { ...publicKey.export({ format: "jwk" }), kid },
  };
}) as [Pair, Pair];
type Pair = { own: object; shown: object };

function ticketOf(key: object): Ticket {
  return issueJwt({ key, issuer: ISSUER, peer: PEER.id, expiresInMs: 30 * MINUTE });
}

/** A validator with a key server that answers after 10 ms. */
class Scene {
  keys = [FIRST.shown];
  state: "up" | "down" | "silent" = "up";
  requests = 0;
  readonly validator = jwtValidatorWith({ issuer: ISSUER, claims: {} }, (url) => this.#get(url));
  readonly #env: Env;

  constructor(env: Env) {
    this.#env = env;
  }

  get nowMs(): number {
    return this.#env.clock.monotonicMs();
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#env.after(ms, resolve));
  }

  async prepare(): Promise<void> {
    await this.validator.prepare?.();
  }

  async check(ticket: Ticket): Promise<unknown> {
    return this.validator.validate(ticket, PEER);
  }

  async #get(url: string): Promise<unknown> {
    this.requests++;
    const { keys, state } = this;
    await this.sleep(state === "silent" ? Number.POSITIVE_INFINITY : 10);
    if (state === "down") throw new Error("connection refused");
    return url === `${ISSUER}/keys` ? { keys } : { issuer: ISSUER, jwks_uri: `${ISSUER}/keys` };
  }
}

function story(name: string, run: (scene: Scene) => Promise<void>): void {
  test(name, () => {
    const world = new VirtualWorld({ seed: 1 });
    return world.run(() => run(new Scene(world.env("a"))));
  });
}

story("a token of a known key is judged at once, without a fetch", async (scene) => {
  await scene.prepare();
  ok(scene.validator.validate(ticketOf(FIRST.own), PEER) instanceof Date);
  await scene.prepare();
  equal(scene.requests, 2);
});

story("an unprepared validator fetches at its first token", async (scene) => {
  ok((await scene.check(ticketOf(FIRST.own))) instanceof Date);
});

story("a rotated key works after one request, also right after a fetch", async (scene) => {
  await scene.prepare();
  scene.keys = [FIRST.shown, SECOND.shown];
  await scene.check(ticketOf(SECOND.own));
  deepEqual([scene.nowMs, scene.requests], [30, 3]);
});

story("a key that was published during a fetch is not refused for the older answer", async (scene) => {
  await scene.prepare();
  const stranger = scene.check(ticketOf({ ...SECOND.own, kid: "made up" }));
  scene.keys = [SECOND.shown];
  const newcomer = scene.check(ticketOf(SECOND.own));
  await rejects(stranger, isRefusal(/not signed by a trusted key/));
  await newcomer;
});

story("made-up key ids cause one fetch a second, and are refused", async (scene) => {
  await scene.prepare();
  const refusals: Promise<void>[] = [];
  for (let count = 0; count < 500; count++) {
    refusals.push(rejects(scene.check(ticketOf({ ...SECOND.own, kid: `${count}` })), isRefusal(/not signed by/)));
    await scene.sleep(20);
  }
  await Promise.all(refusals);
  equal(scene.requests, 2 + 11);
});

story("a token that its claims refuse causes no fetch", async (scene) => {
  await rejects(
    scene.check(issueJwt({ key: FIRST.own, peer: PEER.id, expiresInMs: MINUTE })),
    isRefusal(/different issuer/),
  );
  equal(scene.requests, 0);
});

story("a withdrawn key stops working once the keys are five minutes old", async (scene) => {
  await scene.prepare();
  const ticket = ticketOf(FIRST.own);
  scene.keys = [SECOND.shown];
  await scene.sleep(5 * MINUTE);
  await rejects(scene.check(ticket), isRefusal(/not signed by a trusted key/));
});

story("an issuer that withdraws all keys admits no peer", async (scene) => {
  await scene.prepare();
  scene.keys = [];
  await rejects(scene.check(ticketOf(SECOND.own)), isUndecided(/publishes no supported key/));
  await rejects(scene.check(ticketOf(FIRST.own)), isUndecided(/publishes no supported key/));
});

for (const state of ["down", "silent"] as const) {
  story(
    `fault 21: while the server is ${state} for ten minutes old keys work, and a new one soon after`,
    async (scene) => {
      await scene.prepare();
      const [member, newcomer] = [ticketOf(FIRST.own), ticketOf(SECOND.own)];
      Object.assign(scene, { state, keys: [FIRST.shown, SECOND.shown] });
      const backMs = scene.nowMs + 10 * MINUTE;
      void scene.sleep(10 * MINUTE).then(() => Object.assign(scene, { state: "up" }));
      for (;;) {
        ok((await scene.check(member)) instanceof Date);
        const answer = await scene.check(newcomer).catch((cause) => ok(isUndecided(/issuer.shop.example/)(cause)));
        if (answer !== undefined) break;
        await scene.sleep(1_000);
      }
      ok(scene.nowMs >= backMs && scene.nowMs < backMs + 4_000);
      ok(scene.requests <= 610);
    },
  );

  story(`prepare rejects within three seconds while the server is ${state}`, async (scene) => {
    scene.state = state;
    await rejects(scene.prepare(), isUndecided(/issuer.shop.example/));
    ok(scene.nowMs <= 3_000);
    scene.state = "up";
    await scene.prepare();
  });
}

test("tokens are issued and validated by the clock of the simulated node whose event runs", async () => {
  const world = new VirtualWorld({ seed: 1 });
  const on = <T>(name: string, work: () => T): Promise<T> =>
    new Promise<void>((resolve) => world.env(name).after(0, resolve)).then(work);
  const validator = jwtValidatorWith({ keys: FIRST.shown }, undefined);
  await world.run(async () => {
    world.node("fast").jumpWallClock(31 * MINUTE);
    const ticket = await on("a", () => ticketOf(FIRST.own));
    equal(ticket.expires?.getTime(), world.env("a").clock.wallMs() + 30 * MINUTE);
    await on("b", () => validator.validate(ticket, PEER));
    await rejects(
      on("fast", () => validator.validate(ticket, PEER)),
      isRefusal(/expired/),
    );
  });
  ok(Number(ticketOf(FIRST.own).expires) > Date.now(), "after the simulation the real clock counts again");
});
