import type { PeerDirectory } from "../../discovery/index.ts";
import type { Logger } from "../../env/index.ts";

/**
 * Warns, once per node, about a deployment that has grown beyond one process while each process may still form a group
 * alone.
 */
export class LoneFormationWarning {
  readonly #directory: PeerDirectory;
  readonly #logger: Logger;
  #isLogged = false;

  constructor(directory: PeerDirectory, logger: Logger) {
    this.#directory = directory;
    this.#logger = logger;
  }

  /**
   * Called repeatedly by each member with `expect: 1` and no `formation`, because a host name can resolve to more
   * addresses later.
   */
  refresh(group: string): void {
    if (this.#isLogged || this.#directory.bootstrapAddressCount < 2) return;
    this.#isLogged = true;
    const risk = "so a new node that cannot reach the others forms a second, empty group";
    const fix =
      "set `expect` (MOSAIK_EXPECT) to 3, or set `formation` (MOSAIK_FORMATION) to `allowed` on one node and `never` on the others";
    this.#logger.warn(
      { group },
      `group \`${group}\` has \`expect: 1\` and several bootstrap addresses, ${risk}: ${fix}`,
    );
  }
}
