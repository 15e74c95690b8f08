import { Identity, type PeerId } from "../../../../src/identity/index.ts";
import type { NetworkOptions } from "../../../../src/network/index.ts";
import type { SimulatedNode } from "../../../../src/sim/simulation.ts";
import { GROUP, Ledger, Ticks } from "./load.ts";
import { type AccessPlan, type Forgery, NEW_SECRET, OLD_SECRET, STRANGER, VOTERS } from "./plan.ts";
import { type AccessStage, violate } from "./stage.ts";

/** An outsider knows every secret of the network, unless the secret is all that it lacks. */
export function secretsOfStranger({ hasSecret }: AccessPlan, forgery: Forgery): readonly string[] {
  if (!hasSecret) return [];
  return forgery === "wrong-secret" ? ["the secret that a stranger guesses"] : [OLD_SECRET, NEW_SECRET];
}

/** A whole node without a right to be in. It consumes the stream, joins the group, and listens at a bootstrap address of the members. */
export class Stranger {
  readonly peerId: PeerId;
  readonly #stage: AccessStage;
  readonly #forgery: Forgery;
  readonly #identity: Uint8Array;

  constructor(stage: AccessStage, forgery: Forgery) {
    this.#stage = stage;
    this.#forgery = forgery;
    this.#identity = stage.random.bytes(32);
    this.peerId = Identity.fromSeed(this.#identity).peerId;
  }

  /** @param member - the peer whose ticket it may copy */
  async start(member: PeerId): Promise<void> {
    const { simulation, plan, issuer, model, random } = this.#stage;
    const secret = secretsOfStranger(plan, this.#forgery);
    model.onSecrets(this.peerId, secret);
    const options: NetworkOptions = {
      identity: this.#identity,
      tickets: await issuer.forge(this.#forgery, this.peerId, member),
      ...(secret.length > 0 && { secret }),
      // An acceptor that has a rule makes the dialer speak first.
      ...(!plan.isRuleLate && random.chance(1, 2) && { require: { where: () => true } }),
    };
    const node = await simulation.addNode(STRANGER, options);
    this.#pry(node).catch((error: unknown) => simulation.world.fail(error));
  }

  /** The wiretap sees more than this program does. The program shows that the wiretap misses no way in. */
  async #pry({ network }: SimulatedNode): Promise<void> {
    const { isRuleLate, hasGroup } = this.#stage.plan;
    const role = isRuleLate ? ({ leadership: "observer" } as const) : { expect: VOTERS.length };
    const group = hasGroup ? network.groups.join(Ledger.name, { machine: Ledger, ...GROUP, ...role }) : undefined;
    const values = network.streams.consume(Ticks);
    if (isRuleLate) {
      for await (const _ of values);
      return;
    }
    const value = values[Symbol.asyncIterator]().next();
    const log = group?.when.online() ?? value;
    const what = await Promise.race([value.then(() => "a value"), log.then(() => "the log")]);
    violate(this.#stage, "access-strangers", `${STRANGER} got ${what}`);
  }
}
