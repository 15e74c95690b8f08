import type { SeededRandom } from "../../../../../src/env/index.ts";
import { Identity } from "../../../../../src/identity/index.ts";
import type { SimulatedNode } from "../../../../../src/sim/simulation.ts";
import { OUR_SECTIONS, STREAM_PROTOCOL } from "../../../../../src/streams/index.ts";
import type { Connection, Transport } from "../../../../../src/transport/index.ts";
import { acceptLink, HandshakeError, type Hello, initiateLink, type Link } from "../../../../../src/wire/index.ts";
import { RunViolation } from "../../../invariants/index.ts";
import { linkByHand } from "../by-hand.ts";
import type { StreamRunContext } from "../stage.ts";
import { Answers } from "./answers.ts";
import { Intrusions } from "./intrusions.ts";
import { HostileLine } from "./line.ts";

export interface LineTask {
  readonly conduct: string;
  readonly onFrame?: (kind: number) => void;
}

/**
 * A hostile member of the network. Its node is in every catalog and claims to produce all streams. At the address that the node advertises, a program
 * speaks the protocol by hand, over bare connections and without limits.
 */
export class HostilePeer {
  readonly node: SimulatedNode;
  readonly stage: StreamRunContext;
  readonly random: SeededRandom;
  readonly #transport: Transport;
  readonly #lines = new Set<HostileLine>();
  readonly #answers: Answers;
  readonly #intrusions: Intrusions;

  static async join(stage: StreamRunContext, place: number): Promise<HostilePeer> {
    const { simulation, plan } = stage;
    const name = `hostile ${place + 1}`;
    const address = `10.6.6.${place + 1}:6`;
    // The lowest weight: no consumer prefers this producer to another one.
    const node = await simulation.addNode(name, { advertise: address, attributes: { weight: "0" } });
    const env = simulation.world.env(`${name} by hand`);
    const identity = Identity.fromSeed(node.disk.identitySeed);
    const peer = new HostilePeer(stage, node, simulation.wire.transport({ env, identity, address }));
    simulation.dns.divert(node.address, STREAM_PROTOCOL, address);
    await peer.#transport.listen([STREAM_PROTOCOL], (connection) => peer.#answers.answer(connection));
    for (const { definition } of plan.streams) node.network.streams.produce(definition);
    return peer;
  }

  private constructor(stage: StreamRunContext, node: SimulatedNode, transport: Transport) {
    this.stage = stage;
    this.node = node;
    this.#transport = transport;
    this.random = stage.simulation.random.fork(`stream-hostile/${node.name}`);
    this.#answers = new Answers(this);
    this.#intrusions = new Intrusions(this);
  }

  get honest(): readonly SimulatedNode[] {
    return this.stage.simulation.nodes.filter(({ name, isUp }) => isUp && this.stage.plan.nodes.includes(name));
  }

  async run(): Promise<void> {
    await Promise.all([this.#intrusions.run(), this.#fidget()]);
  }

  /** Ends the links that take a consumer's place or hold up others. */
  yield(): void {
    this.#intrusions.yield();
  }

  /** Open links over which this peer broke the protocol. */
  tolerated(): readonly HostileLine[] {
    return [...this.#lines].filter(({ isTolerated }) => isTolerated);
  }

  leave(): Promise<void> {
    return this.#transport.close();
  }

  readonly sleep = (ms: number): Promise<void> => this.stage.simulation.sleep(ms);

  fail(invariant: "stream-put-out" | "stream-dials", problem: string): void {
    this.stage.simulation.world.fail(new RunViolation(invariant, `${this.node.name}: ${problem}`));
  }

  /** Starts a task. Its errors are bugs of the test, except for a failed handshake. */
  spawn(task: () => Promise<void>): void {
    task().catch((error: unknown) => {
      if (!(error instanceof HandshakeError)) this.stage.simulation.world.fail(error);
    });
  }

  /** @throws DialError */
  connect({ peerId, address }: SimulatedNode): Promise<Connection> {
    const { signal } = new AbortController();
    return this.#transport.dial({ id: peerId, addresses: [address] }, STREAM_PROTOCOL, { signal });
  }

  /** @throws HandshakeError */
  async ask(connection: Connection, payload: Uint8Array, task: LineTask): Promise<HostileLine> {
    return this.#line(
      await initiateLink(connection, {
        ...linkByHand(this.stage.simulation, this.node),
        payload,
        sections: OUR_SECTIONS,
      }),
      connection,
      task,
    );
  }

  /** @throws HandshakeError */
  async admit(
    connection: Connection,
    accept: (hello: Hello) => { readonly payload: Uint8Array } | { readonly refuse: number; readonly reason: string },
    task: LineTask,
  ): Promise<HostileLine> {
    return this.#line(
      await acceptLink(connection, { ...linkByHand(this.stage.simulation, this.node), accept }),
      connection,
      task,
    );
  }

  /** Changes the catalog entry, at times often, since consumers that were refused come back after a change. */
  async #fidget(): Promise<void> {
    const { stage, node, random } = this;
    for (let count = 1; !stage.isOver; count++) {
      node.network.discovery.advertise({ attributes: { mood: `${count}` } });
      const restsMs = random.chance(1, 20) ? random.between(2_000, 5_000) : random.between(50, 1_000);
      await this.sleep(this.#answers.isStubborn ? random.between(50, 150) : restsMs);
    }
  }

  #line(link: Link, connection: Connection, task: LineTask): HostileLine {
    const line = new HostileLine({
      ...task,
      number: this.stage.hostility.nextLine(),
      link,
      connection,
      random: this.random,
      sleep: this.sleep,
      onProblem: (problem) => this.fail("stream-put-out", problem),
    });
    for (const known of this.#lines) if (!known.isOpen) this.#lines.delete(known);
    this.#lines.add(line);
    return line;
  }
}
