import type { GroupStatus } from "../groups/index.ts";
import type { Network } from "../network/index.ts";

const WORDS: Readonly<Record<GroupStatus["state"], string>> = {
  joining: "is waiting for other members",
  online: "is waiting to become a voter",
  offline: "has no leader",
  "no-quorum": "has lost its majority",
  closed: "is closed",
};

/** Tracks whether a network is alive and whether it has ever been ready. */
export class NetworkHealth {
  readonly #network: Network;
  #isClosed = false;
  /** How many groups the node had when it became ready, or undefined if it has never been ready. */
  #readyGroups: number | undefined;
  #isWaiting = false;

  constructor(network: Network) {
    this.#network = network;
    void network.closed.then(() => {
      this.#isClosed = true;
    });
    this.#trackReadiness();
  }

  get groupNames(): readonly string[] {
    return this.#network.status().groups.map(({ name }) => name);
  }

  /** What has stopped and needs a restart. */
  get ends(): readonly string[] {
    if (this.#isClosed) return ["the network is closed"];
    const { problems, groups } = this.#network.status();
    // A member with a halted state machine also reports this problem, but it still votes, and a restart would halt it again.
    const isOpen = (group: string | undefined): boolean => groups.some(({ name }) => name === group);
    return problems
      .filter(({ code, group }) => code === "ended" && !isOpen(group))
      .map(({ group }) => `group ${group} stopped with an error`);
  }

  /** The reasons why this node is not ready. @param wanted - groups that have to be online now */
  obstacles(wanted: readonly string[]): readonly string[] {
    const { closing, groups, problems } = this.#network.status();
    if (closing) return ["the network is closing"];
    // Unlike an outage, this leaves other nodes in service: those that have the data.
    const outranked = problems.filter(({ code }) => code === "outranked");
    if (outranked.length > 0) return outranked.map(({ group }) => `group ${group} has its data on other nodes`);
    this.#trackReadiness();
    const wasReady = this.#wasReady;
    const isObstacle = ({ name, state }: GroupStatus): boolean =>
      !wasReady || (wanted.includes(name) && state !== "online");
    const obstacles = groups.filter(isObstacle).map(inWords);
    return !wasReady && obstacles.length === 0 ? ["streams are waiting for other nodes"] : obstacles;
  }

  /** A node that was ready before it opened its first group still has to wait for that one. */
  get #wasReady(): boolean {
    return this.#readyGroups !== undefined && (this.#readyGroups > 0 || this.groupNames.length === 0);
  }

  /** The groups that are offline now. */
  get offline(): readonly string[] {
    return this.#network
      .status()
      .groups.filter(({ state }) => state !== "online")
      .map(inWords);
  }

  /** Records whether the node is ready. Until it is, this also waits for readiness, which may come and go between two requests. */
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
}

function inWords({ name, state }: GroupStatus): string {
  return `group ${name} ${WORDS[state]}`;
}
