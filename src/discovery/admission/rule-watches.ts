import type { Env, Logger, ProblemReporter, Scope } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { PeerEntry } from "../catalog/index.ts";
import { type AdmissionRule, isRestrictive } from "../options/index.ts";
import { Standings } from "./standings.ts";
import { ADMITTED, type Credentials, type Standing } from "./verdict.ts";

export interface RuleWatchOptions {
  /** As `checkAdmissionRule` returns it. */
  readonly rule: AdmissionRule;
  /** Names the rule in problems, as in "`require.write` of this group". */
  readonly subject: string;
  readonly problems: ProblemReporter;
  /**
   * Called when the standing of a peer has changed its type, if `standingOf` was asked about that peer. It is never
   * called from within `standingOf` for the same peer.
   */
  readonly onChange: (id: PeerId, standing: Standing) => void;
}

/** Tracks the verdicts of one group rule. See `Standings` for the guarantees. */
export interface RuleWatch {
  /** The standing of a peer, or of this node. Undecided while its entry is not known. Cheap enough for each command. */
  standingOf(id: PeerId): Standing;
  /** The standing of an inspection client, which has no entry. Resolves within `LIMITS.judgeMsMax`. */
  decide(shown: Credentials): Standing | Promise<Standing>;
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

const UNKNOWN: Standing = { type: "undecided", reason: "it has not been discovered yet" };

/** Holds the rules of the layers above, and notifies them of new entries, elapsed time and `network.update`. */
export class RuleWatches {
  readonly #init: RuleWatchesInit;
  readonly #open = new Map<Standings, (id: PeerId) => void>();
  readonly #listeners = new Set<() => void>();

  constructor(init: RuleWatchesInit) {
    this.#init = init;
  }

  open({ onChange, ...options }: RuleWatchOptions): RuleWatch {
    const { entryOf, isLinked } = this.#init;
    let asked: PeerId | undefined;
    /** Peers that were asked about before their entry was known. Bounded by the number of links. */
    const awaited = new Set<PeerId>();
    const standings = new Standings({
      ...this.#init,
      ...options,
      isNeeded: (id) => entryOf(id) !== undefined || isLinked(id),
      onChange: (id, standing) => id !== asked && onChange(id, standing),
    });
    this.#open.set(standings, (id) => {
      const entry = entryOf(id);
      if (entry !== undefined && (awaited.delete(id) || standings.get(id) !== undefined)) standings.show(entry);
    });
    return {
      standingOf: (id) => {
        if (!isRestrictive(standings.rule)) return ADMITTED;
        const entry = entryOf(id);
        asked = id;
        const standing = entry === undefined ? standings.get(id) : standings.show(entry);
        asked = undefined;
        if (standing !== undefined) return standing;
        for (const other of awaited) if (!isLinked(other)) awaited.delete(other);
        awaited.add(id);
        return UNKNOWN;
      },
      // A member that connects as an inspection client is still checked by its entry.
      decide: (shown) => (isRestrictive(standings.rule) ? standings.decide(entryOf(shown.id) ?? shown) : ADMITTED),
      replace: (rule, present) => {
        const entries = isRestrictive(standings.rule) ? [] : present.flatMap((id) => entryOf(id) ?? []);
        for (const entry of entries) standings.assume(entry);
        return standings.replace(rule);
      },
      close: () => {
        this.#open.delete(standings);
        standings.close();
      },
    };
  }

  onRejudge(listener: () => void): () => void {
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

  /** Evaluates all rules again. Resolves within `LIMITS.judgeMsMax`. */
  async rejudge(): Promise<void> {
    for (const listener of [...this.#listeners]) listener();
    await Promise.all([...this.#open.keys()].map((standings) => standings.replace()));
  }

  /** Called about once a second. */
  sweep(): void {
    for (const standings of [...this.#open.keys()]) standings.sweep();
  }
}
