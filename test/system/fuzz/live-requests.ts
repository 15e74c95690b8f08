// Sends well-formed JSON with damaged calls to a simulated gateway, because a call that parses may still harm the group.
import { deepEqual, equal, ok } from "node:assert/strict";
import { RemoteHost } from "../../../src/collections/remote/index.ts";
import { captureState, OPERATION_TYPES } from "../../../src/collections/state/index.ts";
import { restoreState } from "../../../src/collections/state/snapshot.ts";
import { JOB_LEASE, serveSamples } from "../../compat/gateway/samples.ts";
import type { Served } from "../../features/gateway/kit.ts";
import { Nodes } from "../../support/groups/nodes.ts";
import type { TargetCount } from "./fuzz.ts";
import { FuzzRandom } from "./fuzz-random.ts";
import { damageInside, drawCall, drawWatch, HEAD } from "./request-targets.ts";

export const LIVE_REQUESTS = "gateway-calls";
/** Each group has its own seed, so a failure replays quickly. */
export const REQUESTS_PER_GROUP = 250;
/** The longest `timeoutMs` plus the longest `waitMs`. */
const REPLY_MS_MAX = 121_000;
const NEIGHBOR = ["spare", "increment", "count"];

type LiveFailure = Readonly<{ reason: string; seed: number }>;

export async function fuzzLiveRequests(inputs: number, firstSeed: number) {
  const count: TargetCount = { inputs: 0, accepted: 0, refused: 0 };
  const failures: LiveFailure[] = [];
  for (let [left, seed] = [inputs, firstSeed]; left > 0; left -= REQUESTS_PER_GROUP, seed++) {
    const nodes = new Nodes(seed);
    let caller: Caller | undefined;
    const run = async (): Promise<void> => {
      const served = await serveSamples(nodes);
      caller = new Caller(served, new FuzzRandom(seed));
      for (let sent = 0; sent < Math.min(left, REQUESTS_PER_GROUP); sent++) {
        count.inputs++;
        count[(await nodes.within(REPLY_MS_MAX, caller.sendNext(), "the reply")) ? "accepted" : "refused"]++;
        await nodes.sleep(100);
        checkMember(nodes, served, sent % 25 === 24);
      }
    };
    await nodes.world.run(run).catch((error) => failures.push({ seed, reason: `${error}, after ${caller?.lastBody}` }));
  }
  return { count, failures };
}

function checkMember(nodes: Nodes, { group }: Served, withSnapshot: boolean): void {
  equal(group.state, "online");
  // The custom state machine does not validate its input, so it may throw.
  const errors = nodes.log.filter(({ level, fields }) => level === "error" && fields["group"] !== "counter");
  deepEqual(errors, []);
  if (!withSnapshot) return;
  const parts = [...captureState(new RemoteHost(group).member.requireState())];
  const again = [...captureState(restoreState(parts, OPERATION_TYPES))];
  ok(Buffer.concat(again).equals(Buffer.concat(parts)), "a snapshot restores the same state");
}

class Caller {
  lastBody = "";
  readonly #served: Served;
  readonly #chance: FuzzRandom;
  #seq = 0;
  #count = 0;
  #lease = "";

  constructor(served: Served, chance: FuzzRandom) {
    this.#served = served;
    this.#chance = chance;
  }

  /** @returns whether the gateway has accepted all of the request */
  async sendNext(): Promise<boolean> {
    const chance = this.#chance;
    if (!chance.isOneIn(10)) return this.#sendBetweenNeighbors();
    const request = chance.isOneIn(2)
      ? drawWatch(chance)
      : damageInside(chance, { ...HEAD, calls: [drawCall(chance)] });
    const response = await this.#send(request);
    await response.body?.cancel();
    return response.ok;
  }

  async #sendBetweenNeighbors(): Promise<boolean> {
    const chance = this.#chance;
    const calls = [NEIGHBOR, drawCall(chance), ...chance.list(3, () => drawCall(chance)), NEIGHBOR];
    const isNumbered = !chance.isOneIn(3);
    const response = await this.#send({
      calls,
      ...(isNumbered && { session: "a-healthy-session", seq: this.#seq + 1 }),
    });
    const { answers } = JSON.parse(await response.text());
    // A malformed tag or number fails the whole request. The next count shows that it had no effect.
    if (!response.ok) return false;
    if (isNumbered) this.#seq++;
    equal(answers.length, calls.length);
    for (const { result, error } of [answers[0], answers.at(-1)])
      equal(result, ++this.#count, `a valid call next to a damaged one got ${error?.message ?? result}`);
    for (const [at, { result, error }] of answers.entries()) {
      this.#lease = result?.jobs?.[0]?.lease ?? this.#lease;
      const isHarmful = /^(command-failed|group-offline|outcome-unknown|result-unavailable)$/.test(error?.code);
      ok(!isHarmful || calls[at]?.[0] === "counter", `call ${at} got ${error?.message}`);
    }
    return answers.every((answer: object) => "result" in answer);
  }

  async #send(request: object): Promise<Response> {
    const body = JSON.stringify(request).replaceAll(JOB_LEASE, this.#lease);
    this.lastBody = body.replace(/(.)\1{99,}/g, (run, letter) => `${letter}×${run.length}`);
    const response = await this.#served.send(body);
    ok(response.status < 500, `the status is ${response.status}`);
    return response;
  }
}
