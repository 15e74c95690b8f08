import type { Env, Logger, ProblemReporter, Scope } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { PeerEntry } from "../catalog/index.ts";
import { type AdmissionRule, isRestrictive } from "../options/index.ts";
import { ADMITTED, type Credentials, type PeerVerdict } from "./evaluate-rule.ts";
import { VerdictCache } from "./verdict-cache.ts";

export interface RuleWatchOptions {
  /** As `checkAdmissionRule` returns it. */
  readonly rule: AdmissionRule;
  /** Names the rule in problems, as in "`require.write` of this group". */
  readonly subject: string;
  readonly problems: ProblemReporter;
  /**
   * Called when the standing of a peer has changed its type, if `verdictOf` was asked about that peer. It is never
   * called from within `verdictOf` for the same peer.
   */
  readonly onChange: (id: PeerId, verdict: PeerVerdict) => void;
}

/** Tracks the verdicts of one group rule. See `VerdictCache` for the guarantees. */
export interface RuleWatch {
  /** The standing of a peer, or of this node. Undecided while its entry is not known. Cheap enough for each command. */
  verdictOf(id: PeerId): PeerVerdict;
  /** The standing of an inspection client, which has no entry. Resolves within `LIMITS.evaluateMsMax`. */
  decide(shown: Credentials): PeerVerdict | Promise<PeerVerdict>;
  /**
   * Replaces the rule. A peer that was admitted stays admitted until the new rule has answered.
   *
   * @param present - peers that count as admitted so far if the previous rule excluded no peer
   */
  replace(rule: AdmissionRule, present: readonly PeerId[]): Promise<void>;
  close(): void;
}

export interface RuleWatchesInit {
  readonly env: Env;
  readonly scope: Scope;
  readonly logger: Logger;
  /** The entry of a peer, or of this node. */
  readonly entryOf: (id: PeerId) => PeerEntry | undefined;
  /** Whether the peer has a link of any protocol. */
  readonly isLinked: (id: PeerId) => boolean;
}

const UNKNOWN: PeerVerdict = { type: "undecided", reason: "it has not been discovered yet" };

/** Holds the rules of the layers above, and notifies them of new entries, elapsed time and `network.update`. */
export class RuleWatches {
  readonly #init: RuleWatchesInit;
  readonly #open = new Map<VerdictCache, (id: PeerId) => void>();
  readonly #listeners = new Set<() => void>();

  constructor(init: RuleWatchesInit) {
    this.#init = init;
  }

  open({ onChange, ...options }: RuleWatchOptions): RuleWatch {
    const { entryOf, isLinked } = this.#init;
    let asked: PeerId | undefined;
    /** Peers that were asked about before their entry was known. Bounded by the number of links. */
    const awaited = new Set<PeerId>();
    const verdicts = new VerdictCache({
      ...this.#init,
      ...options,
      isNeeded: (id) => entryOf(id) !== undefined || isLinked(id),
      onChange: (id, verdict) => id !== asked && onChange(id, verdict),
    });
    this.#open.set(verdicts, (id) => {
      const entry = entryOf(id);
      if (entry !== undefined && (awaited.delete(id) || verdicts.get(id) !== undefined)) verdicts.show(entry);
    });
    return {
      verdictOf: (id) => {
        if (!isRestrictive(verdicts.rule)) return ADMITTED;
        const entry = entryOf(id);
        asked = id;
        const verdict = entry === undefined ? verdicts.get(id) : verdicts.show(entry);
        asked = undefined;
        if (verdict !== undefined) return verdict;
        for (const other of awaited) if (!isLinked(other)) awaited.delete(other);
        awaited.add(id);
        return UNKNOWN;
      },
      // A member that connects as an inspection client is still checked by its entry.
      decide: (shown) => (isRestrictive(verdicts.rule) ? verdicts.decide(entryOf(shown.id) ?? shown) : ADMITTED),
      replace: (rule, present) => {
        const entries = isRestrictive(verdicts.rule) ? [] : present.flatMap((id) => entryOf(id) ?? []);
        for (const entry of entries) verdicts.assume(entry);
        return verdicts.replace(rule);
      },
      close: () => {
        this.#open.delete(verdicts);
        verdicts.close();
      },
    };
  }

  onReevaluate(listener: () => void): () => void {
    const own = (): void => listener();
    this.#listeners.add(own);
    return () => {
      this.#listeners.delete(own);
    };
  }

  /** Called when the entry of a peer, or of this node, has changed. */
  onEntry(id: PeerId): void {
    for (const onEntry of [...this.#open.values()]) onEntry(id);
  }

  /** Evaluates all rules again. Resolves within `LIMITS.evaluateMsMax`. */
  async reevaluate(): Promise<void> {
    for (const listener of [...this.#listeners]) listener();
    await Promise.all([...this.#open.keys()].map((verdicts) => verdicts.replace()));
  }

  /** Called about once a second. */
  sweep(): void {
    for (const verdicts of [...this.#open.keys()]) verdicts.sweep();
  }
}
