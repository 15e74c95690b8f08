import type { Logger, ProblemReporter, Scope, Timer } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { EntryVersion } from "../catalog/index.ts";
import { DuplicateIdentity, type KeyConflict } from "./duplicate-identity.ts";

export interface DuplicateIdentityRunnerInit {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly problems: ProblemReporter;
  readonly selfId: PeerId;
  readonly expireAfterMs: number;
  readonly nowMs: () => number;
  readonly ownAddresses: () => readonly string[];
  /** Signs a version of our entry that is greater than this one. */
  readonly raiseAbove: (other: EntryVersion) => void;
}

/** Bids for our key when `DuplicateIdentity` decides to, and reports the other node that uses it. */
export class DuplicateIdentityRunner {
  readonly #init: DuplicateIdentityRunnerInit;
  readonly #duplicateIdentity: DuplicateIdentity;
  #timer: Timer | undefined;
  #hasReportedYield = false;

  constructor(init: DuplicateIdentityRunnerInit) {
    this.#init = init;
    this.#duplicateIdentity = new DuplicateIdentity(init.expireAfterMs);
  }

  /** Another node that uses our key, if one was seen recently. */
  get conflict(): KeyConflict | undefined {
    return this.#duplicateIdentity.conflict(this.#init.nowMs());
  }

  /** As `DuplicateIdentity.heard`. Plans the next bid. */
  heard(above: EntryVersion, addresses: readonly string[] | undefined): void {
    const { scope, nowMs } = this.#init;
    this.#duplicateIdentity.heard(above, addresses, nowMs());
    const waitMs = this.#duplicateIdentity.waitMs(nowMs());
    if (waitMs === undefined) return;
    this.#timer?.cancel();
    this.#timer = scope.after(waitMs, () => this.#reclaimIdentity());
    if (!this.#duplicateIdentity.hasYielded || this.#hasReportedYield) return;
    this.#hasReportedYield = true;
    this.#warnOfDuplicate("duplicate identity: another node uses our key, and peers see that node instead of this one");
  }

  #reclaimIdentity(): void {
    this.#warnOfDuplicate("duplicate identity: another node, or an earlier run of this one, uses our key");
    this.#hasReportedYield = false;
    const above = this.#duplicateIdentity.bid();
    if (above !== undefined) this.#init.raiseAbove(above);
  }

  #warnOfDuplicate(text: string): void {
    const { logger, selfId, ownAddresses, problems, expireAfterMs } = this.#init;
    const fields = { peer: selfId, theirs: this.conflict?.addresses ?? [], ours: ownAddresses() };
    logger.warn(fields, text);
    const fix = "give each node a separate `identity` or `dataDir`, and never copy one that is in use";
    problems.begin("duplicate-identity", "", `${text}; ${fix}`, { isLogged: true, lastsMs: expireAfterMs });
  }
}
