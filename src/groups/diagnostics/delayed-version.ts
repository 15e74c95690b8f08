import type { PeerId } from "../../identity/index.ts";
import type { HealthOptions } from "./health.ts";

/** Different programs are rarely deployed together, so a shorter delay is routine. */
const OVERDUE_MS = 86_400_000;
/** A voter that takes over to raise the version needs less than this. */
const TAKEOVER_QUIET_MS = 5_000;

/**
 * Reports that the group's version is too low for this member, or that observers have delayed a version switch for a
 * day. Only the leader reports the latter, but every member counts, because leaders change.
 */
export class DelayedVersion {
  readonly #options: HealthOptions;
  readonly #describe: (peer: PeerId) => string;
  /** Since when all members have had a version that the group does not use. */
  #sinceMs: number | undefined;

  constructor(options: HealthOptions, describe: (peer: PeerId) => string) {
    this.#options = options;
    this.#describe = describe;
  }

  refresh(): void {
    const { compatibility, problems, group, isObserver } = this.#options;
    const reason = compatibility.whyOutdated;
    if (reason === undefined) problems.end("version-delayed", "outdated");
    else {
      const text = `calls to group \`${group}\` wait on this node, because ${reason}`;
      problems.begin("version-delayed", "outdated", text, { quietMs: TAKEOVER_QUIET_MS });
    }
    if (!isObserver) this.#checkObservers();
  }

  #checkObservers(): void {
    const { env, compatibility, problems, member, group, versionOverdueMs = OVERDUE_MS } = this.#options;
    const nowMs = env.clock.monotonicUs() / 1_000;
    const { version, observers = [] } = compatibility.deployedVersion ?? {};
    this.#sinceMs = version === undefined ? undefined : (this.#sinceMs ?? nowMs);
    const isOverdue = nowMs - (this.#sinceMs ?? nowMs) > versionOverdueMs;
    const [first] = observers;
    if (!isOverdue || first === undefined) return problems.end("version-delayed", "");
    if (member.raftNode?.isLeader !== true) return problems.withdraw("version-delayed", "");
    const text = `group \`${group}\` has waited for more than a day to switch to version ${version} of its state machine`;
    const fix = `upgrade or stop the observers that lack it, such as ${this.#describe(first)}`;
    problems.begin("version-delayed", "", `${text}: ${fix}`);
  }
}
