import type { PeerId } from "../../identity/index.ts";
import type { HealthOptions } from "./health.ts";

/** Different programs are rarely deployed together, so a shorter delay is routine. */
const OVERDUE_MS = 86_400_000;

/**
 * Reports that observers have delayed a version switch for a day. Only the leader reports it, but every member counts,
 * because leaders change.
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
    if (this.#options.isObserver) return;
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
