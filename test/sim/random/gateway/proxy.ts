import type { Env, SeededRandom } from "../../../../src/env/index.ts";
import type { GatewayOptions } from "../../../../src/gateway/index.ts";
import type { Simulation } from "../../../../src/sim/simulation.ts";
import { simulatedGateway } from "../../../support/gateway.ts";
import { RunViolation } from "../../invariants/index.ts";
import { type Home, isAlive } from "../collections/client.ts";

const FAULTS = ["request-lost", "request-late", "request-copied", "reply-lost", "reply-late"] as const;
type Fault = (typeof FAULTS)[number];
const DELAYS_MS = [50, 1_000, 6_000, 20_000];
/** The longest outlasts the group's memory of a session. */
const LONG_DELAYS_MS = [...DELAYS_MS, 80_000, 200_000, 200_000];

type Fetch = ReturnType<typeof simulatedGateway>["fetch"];
type Answer = Readonly<{ position?: number; result?: unknown; error?: { code: string } }>;

/** The unreliable path between clients and gateways. It also checks that all copies of a request get the same answers. */
export class FaultyProxy {
  /** The share of requests that meet a fault. */
  faultPercent = 0;
  /** Requests that have not arrived yet, although their client may have given up. */
  delayed = 0;
  readonly counts = Object.fromEntries(FAULTS.map((fault) => [fault, 0])) as Record<Fault, number>;
  /** Waiting for minutes triples the cost of a run, so only one in three does. */
  readonly hasLongDelays: boolean;
  readonly #simulation: Simulation;
  readonly #random: SeededRandom;
  readonly #gateways = new Map<string, { readonly home: Home; readonly fetch: Fetch }>();
  readonly #answers = new Map<string, string>();

  constructor(simulation: Simulation) {
    this.#simulation = simulation;
    this.#random = simulation.random.fork("proxy");
    this.hasLongDelays = this.#random.chance(1, 3);
  }

  get urls(): readonly string[] {
    return [...this.#gateways.keys()];
  }

  serve(home: Home, options: GatewayOptions): void {
    this.#gateways.set(`http://${home.node.name}.test`, { home, fetch: simulatedGateway(options).fetch });
  }

  /**
   * Replies arrive as events of this host, so a frozen client gets them late. Half of the clients are behind a load balancer.
   *
   * @param onHiddenCopy - called when a write is rejected, but this proxy has sent a copy that may still apply
   */
  fetchOn(host: string, onHiddenCopy: () => void): Fetch {
    const env = this.#simulation.world.env(host);
    const isBalanced = this.#random.chance(1, 2);
    return (given, init = {}) =>
      new Promise((resolve, reject) => {
        const url = isBalanced ? this.#random.pick(this.urls) : `${given}`;
        const { seq } = JSON.parse(init.body as string);
        const fault = this.#drawFault(seq);
        const fail = (code: string): void => void env.after(1, () => reject(Object.assign(new TypeError(), { code })));
        init.signal?.addEventListener("abort", () => fail("ABORT_ERR"));
        if (this.#find(url) === undefined) return fail("ECONNREFUSED");
        this.#simulation.trace.add(host, `posts to ${url} (${fault ?? "no fault"}): ${init.body}`);
        if (fault !== undefined) this.counts[fault]++;
        // Otherwise the client has to notice the silence.
        if (fault !== undefined && fault !== "request-copied" && this.#random.chance(2, 3)) fail("ECONNRESET");
        if (fault === "request-lost") return;
        if (fault === "request-copied") this.#send(this.#random.pick(this.urls), init, true, () => {});
        this.#send(url, init, fault === "request-late", (response, isFinal) => {
          if (fault === "request-copied" && !isFinal && seq !== undefined) onHiddenCopy();
          if (fault !== "reply-lost")
            env.after(this.#delayMs(fault === "reply-late"), () => resolve(this.#streamedTo(env, response)));
        });
      });
  }

  #drawFault(seq: number | undefined): Fault | undefined {
    // Only `sentAt` stops a late copy of request 1.
    if (this.faultPercent > 0 && seq === 1 && this.#random.chance(1, 2)) return "request-copied";
    return this.#random.chance(this.faultPercent, 100) ? this.#random.pick(FAULTS) : undefined;
  }

  #find(url: string) {
    const gateway = this.#gateways.get(url);
    return gateway !== undefined && isAlive(gateway.home) ? gateway : undefined;
  }

  #delayMs(isLate: boolean): number {
    const maxMs = isLate ? this.#random.pick(this.hasLongDelays ? LONG_DELAYS_MS : DELAYS_MS) : 4;
    return this.#random.between(maxMs / 2, maxMs);
  }

  #send(
    url: string,
    init: RequestInit,
    isLate: boolean,
    onResponse: (response: Response, isFinal: boolean) => void,
  ): void {
    const { world, trace } = this.#simulation;
    const exchange = async (send: Fetch): Promise<void> => {
      const isWatch = "watch" in JSON.parse(init.body as string);
      // A gateway does not learn that the sender of a call has given up.
      const response = await send(url, isWatch ? init : { ...init, signal: null }).catch(() => undefined);
      if (response === undefined) return;
      if (isWatch) return onResponse(response, true);
      const text = await response.text();
      trace.add(url, `answers ${init.body} with ${text}`);
      this.#compare(init.body as string, text);
      const isFinal = response.ok && JSON.parse(text).answers.every(({ position }: Answer) => position !== undefined);
      onResponse({ ...response, text: async () => text }, isFinal);
    };
    if (isLate) this.delayed++;
    world.env("proxy").after(this.#delayMs(isLate), () => {
      if (isLate) this.delayed--;
      const gateway = this.#find(url);
      gateway?.home.node.machine.env.after(0, () => void exchange(gateway.fetch).catch((error) => world.fail(error)));
    });
  }

  /** A watch's response may break off in the middle of a line. */
  #streamedTo(env: Env, response: Response): Response {
    const getReader = () => {
      const reader = response.body?.getReader();
      let isBroken = false;
      const read = async () => {
        if (isBroken) throw new TypeError("the connection was reset");
        const value: Uint8Array | undefined = (await reader?.read())?.value;
        await new Promise<void>((resolve) => env.after(1, resolve));
        isBroken = this.#random.chance(this.faultPercent, 500);
        return { value: isBroken ? value?.subarray(0, this.#random.below(value.length)) : value };
      };
      return { read };
    };
    return { ...response, body: { getReader } } as Response;
  }

  #compare(body: string, reply: string): void {
    const { session, seq, calls } = JSON.parse(body);
    const { history, answers = [] } = JSON.parse(reply) as { history?: string; answers?: readonly Answer[] };
    if (seq === undefined) return;
    for (const [index, { position, result, error }] of answers.entries()) {
      // `acquire` answers from the current state.
      if (position === undefined || calls[index][1] === "acquire") continue;
      const [key, answer] = [`${history} ${session} ${seq} ${index}`, JSON.stringify([position, result, error?.code])];
      const first = this.#answers.get(key) ?? answer;
      this.#answers.set(key, first);
      if (first !== answer)
        throw new RunViolation("remote-copies-agree", `call ${index} of ${body} got ${first}, and then ${answer}`);
    }
  }
}
