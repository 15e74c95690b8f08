import type { Problem } from "../env/index.ts";
import type { GroupStatus } from "../groups/index.ts";
import { internalsOf, type Network } from "../network/index.ts";

const WORDS: Readonly<Record<GroupStatus["state"], string>> = {
  joining: "is waiting for other members",
  online: "is waiting to become a voter",
  offline: "has no leader",
  "no-quorum": "has lost its majority",
  closed: "is closed",
};

/** The newest tracker of each network, with the groups that were open when it was created. */
const NEWEST = new WeakMap<Network, { readonly health: NetworkHealth; readonly groups: string }>();
const CLOSED = new WeakSet<Network>();

/** Tracks whether a network is alive and whether it has ever been ready. */
export class NetworkHealth {
  readonly #network: Network;
  /** How many groups the node had when it became ready, or undefined if it has never been ready. */
  #readyGroups: number | undefined;
  /** The undeployed groups without which a probe that names groups has passed. It keeps passing while they form. */
  #passedWithout: readonly string[] | undefined;
  #isWaiting = false;

  /**
   * Handlers that are created with the same groups open share a tracker. A handler that is created for each request
   * therefore leaves nothing behind, and knows that the node has been ready.
   */
  static of(network: Network): NetworkHealth {
    const groups = JSON.stringify(network.status().groups.map(({ name }) => name));
    const newest = NEWEST.get(network);
    if (newest?.groups === groups) return newest.health;
    if (newest === undefined) void network.closed.then(() => CLOSED.add(network));
    const health = new NetworkHealth(network);
    NEWEST.set(network, { health, groups });
    return health;
  }

  private constructor(network: Network) {
    this.#network = network;
    this.#trackReadiness();
  }

  get groupNames(): readonly string[] {
    return this.#network.status().groups.map(({ name }) => name);
  }

  /** What has stopped and needs a restart. */
  get ends(): readonly string[] {
    if (CLOSED.has(this.#network)) return ["the network is closed"];
    const { problems, groups } = this.#network.status();
    // A member with a halted state machine also reports this problem, but it still votes, and a restart would halt it
    // again.
    const isOpen = (group: string | undefined): boolean => groups.some(({ name }) => name === group);
    return problems
      .filter(({ code, group }) => code === "ended" && !isOpen(group))
      .map(({ group }) => `group ${group} stopped with an error`);
  }

  /**
   * The reasons why this node is not ready.
   *
   * @param wanted - groups that have to be online now, or in a short election
   */
  obstacles(wanted: readonly string[]): readonly string[] {
    const { closing, groups, problems } = this.#network.status();
    if (closing) return ["the network is closing"];
    // Unlike an outage, this leaves other nodes in service: those that have the data.
    const outranked = problems.filter(({ code }) => code === "outranked");
    if (outranked.length > 0) return outranked.map(({ group }) => `group ${group} has its data on other nodes`);
    this.#trackReadiness();
    const isDown = ({ name, state }: GroupStatus): boolean =>
      wanted.includes(name) && state !== "online" && !internalsOf(this.#network).isInService(name);
    if (this.#hasPassed(wanted)) return this.#describe(groups.filter(isDown), problems);
    const undeployed = this.#undeployedBesides(wanted);
    const isReady = undeployed.length > 0 && internalsOf(this.#network).isReadyWithout(undeployed);
    const isObstacle = (group: GroupStatus): boolean => (isReady ? isDown(group) : !undeployed.includes(group.name));
    const obstacles = this.#describe(groups.filter(isObstacle), problems);
    return !isReady && obstacles.length === 0 ? ["streams are waiting for other nodes"] : obstacles;
  }

  /** A probe has found no obstacle, on any network. */
  recordPass(wanted: readonly string[]): void {
    if (!this.#hasPassed(wanted)) this.#passedWithout = this.#undeployedBesides(wanted);
  }

  #hasPassed(wanted: readonly string[]): boolean {
    if (this.#wasReady) return true;
    return wanted.length > 0 && this.#passedWithout?.some((group) => wanted.includes(group)) === false;
  }

  /**
   * A group that a deploy adds forms only once enough nodes run that deploy, so it must not stall a probe that names
   * other groups.
   */
  #undeployedBesides(wanted: readonly string[]): readonly string[] {
    if (wanted.length === 0) return [];
    return internalsOf(this.#network)
      .undeployedGroups()
      .filter((group) => !wanted.includes(group));
  }

  /** A node that was ready before it opened its first group still has to wait for that one. */
  get #wasReady(): boolean {
    return this.#readyGroups !== undefined && (this.#readyGroups > 0 || this.groupNames.length === 0);
  }

  /** The groups that are offline now. */
  get offline(): readonly string[] {
    const { groups, problems } = this.#network.status();
    const offline = groups.filter(({ state }) => state !== "online");
    return this.#describe(offline, problems);
  }

  /**
   * Records whether the node is ready. Until it is, this also waits for readiness, which may come and go between two
   * requests.
   */
  #trackReadiness(): void {
    const note = (): void => {
      const { ready, groups } = this.#network.status();
      if (ready) this.#readyGroups = groups.length;
    };
    note();
    if (this.#isWaiting || this.#wasReady) return;
    this.#isWaiting = true;
    const check = (): void => {
      this.#isWaiting = false;
      note();
    };
    this.#network.when.ready().then(check, check);
  }

  #describe(groups: readonly GroupStatus[], problems: readonly Problem[]): readonly string[] {
    const internals = internalsOf(this.#network);
    const ended = new Set(problems.filter(({ code }) => code === "ended").map(({ group }) => group));
    return groups.map(({ name, state }) => {
      if (state !== "online" && internals.isOutdatedIn(name)) return `group ${name} rejects this node as too old`;
      if (state !== "closed" && ended.has(name)) return `group ${name} has halted on this node: see its log`;
      if (!internals.isCatchingUp(name)) return `group ${name} ${WORDS[state]}`;
      return `group ${name} ${internals.cannotStore(name) ? "cannot write to this node's disk" : "is catching up"}`;
    });
  }
}
