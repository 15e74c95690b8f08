import { Buffer } from "node:buffer";
import { createPrivateKey, createPublicKey } from "node:crypto";
import type { Ticket, TicketValidator } from "../../../../src/discovery/index.ts";
import type { Env, SeededRandom } from "../../../../src/env/index.ts";
import { Identity, type PeerId } from "../../../../src/identity/index.ts";
import type { Simulation } from "../../../../src/sim/simulation.ts";
import { type GetJson, issueJwt, type JwtKey, jwtValidatorWith } from "../../../../src/tickets/jwt/index.ts";
import type { AccessModel } from "./model.ts";
import { type AccessPlan, type Forgery, JUMP_MS_MAX } from "./plan.ts";
import type { Effect } from "./stage.ts";

const ISSUER = "https://issuer.invalid";
/** The bytes before the seed of an Ed25519 key in PKCS #8. */
const PKCS8_HEAD = Buffer.from("302e020100300506032b657004220420", "hex");
const HOUR_MS = 3_600_000;

interface KeyPair {
  readonly signing: JwtKey;
  readonly verifying: JwtKey;
}

/** `refusing`: a request fails at once. `silent`: a request gets no answer. */
export type ServerState = "up" | "refusing" | "silent";

/** The issuer of tokens and its key server. Both have the true time, and are reached beside the simulated network. */
export class Issuer {
  state: Exclude<ServerState, "silent"> = "up";
  /** Peers that get no ticket. */
  readonly denied = new Set<PeerId>();
  /** The number of the key that signs. The key server publishes all keys up to it. */
  signing = 0;
  #keyServer: ServerState = "up";
  readonly #simulation: Simulation;
  readonly #plan: AccessPlan;
  readonly #model: AccessModel;
  readonly #count: (effect: Effect) => void;
  readonly #random: SeededRandom;
  readonly #keys = new Map<string, KeyPair>();

  constructor(simulation: Simulation, plan: AccessPlan, model: AccessModel, count: (effect: Effect) => void) {
    this.#simulation = simulation;
    this.#plan = plan;
    this.#model = model;
    this.#count = count;
    this.#random = simulation.random.fork("issuer");
  }

  setKeyServer(state: ServerState): void {
    this.#simulation.trace.add("sim", `the key server is ${state}`);
    this.#keyServer = state;
    this.#model.onKeyServer(state === "up");
  }

  /** Asks for a genuine ticket. The answer is an event of `env`, so a paused process waits for it and a dead one never gets it. */
  request(env: Env, peer: PeerId, role: "writer" | "reader", lifeMs = this.#plan.ticketLifeMs): Promise<Ticket> {
    return new Promise((resolve, reject) => {
      this.#simulation.world.env("issuer").after(this.#random.between(1, 30), () => {
        if (this.state !== "up") this.#count("issuer-away");
        if (this.state !== "up" || this.denied.has(peer)) return void env.after(1, () => reject(new Error("refused")));
        const ticket = this.#sign(this.#key(this.signing), peer, lifeMs, role);
        this.#model.onIssued(peer, this.signing, (ticket.expires as Date).getTime());
        if (this.signing > 0) this.#count("key-rotation");
        env.after(1, () => resolve(ticket));
      });
    });
  }

  /** Creates an outsider's tickets. */
  async forge(forgery: Forgery, peer: PeerId, member: PeerId = Identity.fromSeed(this.#random.bytes(32)).peerId) {
    const { world } = this.#simulation;
    if (forgery === "none") return [];
    if (forgery === "wrong-secret") return [await this.request(world.env("sim"), peer, "writer", HOUR_MS)];
    if (forgery === "copied") return [this.#sign(this.#key(0), member, HOUR_MS)];
    if (forgery === "foreign-key") {
      this.#model.onForeignKey(peer);
      return [this.#sign(this.#key(this.#random.pick([0, 99]), "foreign"), peer, HOUR_MS)];
    }
    // The ticket has ended by each clock of the run. In a calm run it is still within the grace of admitted peers.
    const agoMs = 2_500 + this.#plan.toleranceMs + (this.#plan.faults.includes("clock-jump") ? JUMP_MS_MAX : 0);
    const past = world.node(`the past of ${peer}`);
    past.jumpWallClock(-agoMs);
    return [
      await new Promise<Ticket>((resolve) => past.env.after(0, () => resolve(this.#sign(this.#key(0), peer, 1)))),
    ];
  }

  /** A validator for one process. @param keys - the numbers of the trusted keys, unless the key server tells them */
  validator(env: Env, keys: readonly number[], claims: Readonly<Record<string, string>> = {}): TicketValidator {
    const rule = { issuer: ISSUER, claims, clockToleranceMs: this.#plan.toleranceMs };
    if (this.#plan.keys === "published") return jwtValidatorWith(rule, this.#getJson(env));
    return jwtValidatorWith({ ...rule, keys: keys.map((number) => this.#key(number).verifying) }, undefined);
  }

  #getJson(env: Env): GetJson {
    return (url) =>
      new Promise((resolve, reject) => {
        env.after(this.#random.between(1, 40), () => {
          if (this.#keyServer !== "up") this.#count("key-server-away");
          if (this.#keyServer === "refusing") reject(new Error("connection refused"));
          if (this.#keyServer !== "up") return;
          if (!url.endsWith("/keys")) return resolve({ issuer: ISSUER, jwks_uri: `${ISSUER}/keys` });
          resolve({ keys: Array.from({ length: this.signing + 1 }, (_, number) => this.#key(number).verifying) });
        });
      });
  }

  #sign({ signing: key }: KeyPair, peer: PeerId, expiresInMs: number, role = "writer"): Ticket {
    return issueJwt({ key, peer, expiresInMs, issuer: ISSUER, claims: { role } });
  }

  #key(number: number, owner = "issuer"): KeyPair {
    const name = `${owner}/${number}`;
    const pair = this.#keys.get(name) ?? this.#makeKey(this.#random.fork(name).bytes(32), `key ${number}`);
    this.#keys.set(name, pair);
    return pair;
  }

  #makeKey(seed: Uint8Array, kid: string): KeyPair {
    if (this.#plan.keys === "shared") return { signing: seed, verifying: seed };
    const key = createPrivateKey({ key: Buffer.concat([PKCS8_HEAD, seed]), format: "der", type: "pkcs8" });
    const [signing, verifying] = [key, createPublicKey(key)].map((one) => ({ ...one.export({ format: "jwk" }), kid }));
    return { signing: signing as JwtKey, verifying: verifying as JwtKey };
  }
}
