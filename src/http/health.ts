import type { GroupStatus } from "../groups/index.ts";
import type { Network } from "../network/index.ts";

const WORDS: Readonly<Record<GroupStatus["state"], string>> = {
  joining: "waits for other members",
  online: "waits for its vote",
  offline: "has no leader",
  "no-quorum": "has lost its majority",
  closed: "is closed",
};

/** Judges whether a network is alive, and whether it was ever ready. */
export class NetworkHealth {
  readonly #network: Network;
  #isClosed = false;
  /** How many groups the node had when it was ready. Undefined: it never was. */
  #readyGroups: number | undefined;
  #isWaiting = false;

  constructor(network: Network) {
    this.#network = network;
    void network.closed.then(() => {
      this.#isClosed = true;
    });
    this.#look();
  }

  get groupNames(): readonly string[] {
    return this.#network.status().groups.map(({ name }) => name);
  }

  /** What ended and needs a restart. */
  get ends(): readonly string[] {
    if (this.#isClosed) return ["the network is closed"];
    const { problems, groups } = this.#network.status();
    // A member whose machine is halted has this problem, too. It still votes, and a restart would halt it again.
    const isOpen = (group: string | undefined): boolean => groups.some(({ name }) => name === group);
    return problems
      .filter(({ code, group }) => code === "ended" && !isOpen(group))
      .map(({ group }) => `group ${group} ended by an error`);
  }

  /** The reasons why this node is not ready. @param wanted - groups that have to be online now */
  obstacles(wanted: readonly string[]): readonly string[] {
    const { closing, groups } = this.#network.status();
    if (closing) return ["the network closes"];
    this.#look();
    const wasReady = this.#wasReady;
    const isObstacle = ({ name, state }: GroupStatus): boolean =>
      !wasReady || (wanted.includes(name) && state !== "online");
    const obstacles = groups.filter(isObstacle).map(inWords);
    return !wasReady && obstacles.length === 0 ? ["streams wait for other nodes"] : obstacles;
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

  /** Notes whether the node is ready. Until it was, this also waits for it, since that may come and go between two requests. */
  #look(): void {
    const note = (): void => {
      const { ready, groups } = this.#network.status();
      if (ready) this.#readyGroups = groups.length;
    };
    note();
    if (this.#isWaiting || this.#wasReady) return;
    this.#isWaiting = true;
    const look = (): void => {
      this.#isWaiting = false;
      note();
    };
    this.#network.when.ready().then(look, look);
  }
}

function inWords({ name, state }: GroupStatus): string {
  return `group ${name} ${WORDS[state]}`;
}
