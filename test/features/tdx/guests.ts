// TDX guests as whole nodes on virtual time, with the real verifier.
import { mock } from "node:test";
import { type Env, runningEnv } from "../../../src/env/index.ts";
import type { Network, TicketValidator } from "../../../src/index.ts";
import { tdxTicket, tdxValidator } from "../../../src/tdx/index.ts";
import { QvlThread } from "../../../src/tdx/quote/qvl-thread.ts";
import { type NodeOptions, type Nodes, scenario } from "../../support/groups/nodes.ts";
import { MEASUREMENTS, type QuoteFields, TestPlatform } from "./platform.ts";

export class Guests {
  readonly platform: TestPlatform;
  /** The jobs that reached the verifier's thread. */
  jobs = 0;
  /** The virtual time that each job takes. */
  jobMs = 150;
  readonly #nodes: Nodes;

  constructor(nodes: Nodes, platform: TestPlatform) {
    this.#nodes = nodes;
    this.platform = platform;
  }

  validator(rule: Partial<Parameters<typeof tdxValidator>[0]> = {}): TicketValidator {
    const { root, collateral } = this.platform;
    return tdxValidator({ accept: MEASUREMENTS, root, collateral, ...rule });
  }

  tickets(fields: QuoteFields = {}, expiresInMs?: number): ReturnType<typeof tdxTicket> {
    return tdxTicket({ expiresInMs, quote: async (reportData) => this.platform.quote(reportData, fields) });
  }

  start(name: string, fields: QuoteFields = {}, options: NodeOptions = {}): Promise<Network> {
    return this.#nodes.start(name, { tickets: this.tickets(fields), ...options });
  }
}

/** Generating keys needs real randomness, so it runs as a job outside the simulation. */
export function newPlatform(nodes: Nodes): Promise<TestPlatform> {
  const { clock, compute } = nodes.world.env("sim");
  const nowMs = clock.wallMs();
  return compute(async () => new TestPlatform({ nowMs }));
}

/** A scenario in which virtual time stands still while the verifier's thread works. */
export function guestScenario(title: string, play: (nodes: Nodes, guests: Guests) => Promise<void>): void {
  scenario(title, async (nodes) => {
    const guests = new Guests(nodes, await newPlatform(nodes));
    const { run } = QvlThread.prototype;
    const patched = mock.method(
      QvlThread.prototype,
      "run",
      async function (this: QvlThread, ...job: Parameters<typeof run>) {
        const env = runningEnv() as Env;
        guests.jobs++;
        const answer = await env.compute(() => run.apply(this, job));
        await nodes.sleep(guests.jobMs);
        return answer;
      },
    );
    try {
      await play(nodes, guests);
    } finally {
      patched.mock.restore();
    }
  });
}
