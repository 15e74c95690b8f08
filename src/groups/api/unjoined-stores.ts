import type { PeerDirectory } from "../../discovery/index.ts";
import { DEPLOY_QUIET_MS, type Logger, type ProblemReporter, type Scope } from "../../env/index.ts";
import { UniqueId } from "../../identity/index.ts";
import type { GroupLabel, StoredGroups } from "../../storage/index.ts";
import type { GroupMonitor } from "../driver/group-monitor.ts";

/** An application joins its groups within this time after its node has started. */
const STARTUP_MS = 60_000;
/** Most applications have joined by then, which spares reading their stores twice. */
const EXAMINE_AFTER_MS = 1_000;
const LISTED_MAX = 8;

export interface UnjoinedStoresOptions {
  readonly directory: Pick<PeerDirectory, "advertiseUnjoinedStores">;
  readonly logger: Logger;
  readonly problems: ProblemReporter;
  readonly monitor: GroupMonitor | undefined;
  /** Undefined if the node has no data directory. */
  readonly stored: StoredGroups | undefined;
}

/**
 * Tracks the groups that this node has in its data directory, but has not joined. Nothing repairs them or backs them
 * up, so the node reports them. It also advertises them, because other nodes would otherwise form an empty group of the
 * same name (`Inquiry`).
 */
export class UnjoinedStores {
  readonly #options: UnjoinedStoresOptions;
  /**
   * In the order in which they were found or closed. A `found` store is not reported yet, because the application may
   * be about to join it.
   */
  readonly #stores = new Map<UniqueId, "found" | "reported">();
  /** The last `discard` of each group, while it runs. These promises never reject. */
  readonly #discards = new Map<UniqueId, Promise<unknown>>();
  /** The labels that were read, for as long as their stores are unjoined. */
  readonly #labels = new Map<UniqueId, GroupLabel | undefined>();
  #isClosing = false;

  constructor(options: UnjoinedStoresOptions) {
    this.#options = options;
  }

  /** Includes the stores that were found at startup, and are not reported yet. */
  get ids(): readonly UniqueId[] {
    return [...this.#stores.keys()];
  }

  /** Reads the labels of those of these stores that have one. */
  async labelsOf(ids: readonly UniqueId[]): Promise<readonly GroupLabel[]> {
    for (const group of ids) {
      if (this.#labels.has(group)) continue;
      const label = await this.#options.stored?.readLabel?.(group);
      if (this.#stores.has(group)) this.#labels.set(group, label);
    }
    return ids.flatMap((group) => this.#labels.get(group) ?? []);
  }

  /** Lists the data directory. Call it before the node listens, so that its first entry is complete. */
  async load(): Promise<void> {
    const { stored, logger } = this.#options;
    try {
      for (const group of (await stored?.list()) ?? []) this.#stores.set(group, "found");
    } catch (cause) {
      logger.warn(
        { cause },
        "could not list the data directory, so this node cannot report the groups that it has not joined",
      );
    }
  }

  /** Called before discovery starts. */
  start(scope: Scope): void {
    if (this.#stores.size === 0) return;
    this.#publish();
    scope.after(EXAMINE_AFTER_MS, () => scope.spawn(() => this.#dropUnusedStores(scope)));
    scope.after(STARTUP_MS, () => {
      for (const group of this.#stores.keys()) this.#stores.set(group, "reported");
      this.#publish();
    });
  }

  /** A member has closed, and has left the group's state in the data directory. */
  add(group: UniqueId): void {
    this.#stores.set(group, "reported");
    this.#publish();
  }

  /** A member has opened the store and advertises the group, or the store was discarded. */
  remove(group: UniqueId): void {
    this.#labels.delete(group);
    if (this.#stores.delete(group)) this.#publish();
  }

  /** The discards in flight. The data directory must stay locked until they have ended. */
  get discards(): ReadonlyMap<UniqueId, Promise<unknown>> {
    return this.#discards;
  }

  /** @param released - resolves when the group's closing member has closed its store */
  discard(group: UniqueId, erase: boolean, released: Promise<void> | undefined): Promise<boolean> {
    const { stored, monitor } = this.#options;
    const discarding = Promise.all([released, this.#discards.get(group)]).then(async () => {
      monitor?.onDiscard?.(group);
      const isChanged = (await stored?.discard(group, erase)) ?? false;
      this.remove(group);
      return isChanged;
    });
    const forget = (): void => {
      if (this.#discards.get(group) === ended) this.#discards.delete(group);
    };
    const ended = discarding.then(forget, forget);
    this.#discards.set(group, ended);
    return discarding;
  }

  /** A node that shuts down closes all its groups, which is no problem. */
  onClosing(): void {
    this.#isClosing = true;
  }

  /** A store has no state if its group never formed. One that cannot be read may be the only copy, so it stays. */
  async #dropUnusedStores(scope: Scope): Promise<void> {
    for (const [group, state] of this.#stores) {
      if (scope.isClosed) return;
      const isUnused = state === "found" && (await this.#options.stored?.hasState(group).catch(() => true)) === false;
      if (isUnused && this.#stores.get(group) === "found") this.remove(group);
    }
  }

  #publish(): void {
    if (this.#isClosing) return;
    const { directory, problems } = this.#options;
    const { ids } = this;
    directory.advertiseUnjoinedStores(ids);
    const reported = ids.filter((group) => this.#stores.get(group) === "reported");
    if (reported.length === 0) return problems.end("unjoined-stores", "");
    const text = `${unjoinedStoresText(reported)}: join them, or remove them with \`network.groups.discard\` if you no longer need their data`;
    problems.begin("unjoined-stores", "", text, { quietMs: DEPLOY_QUIET_MS, isLoggedOnce: true });
  }
}

/**
 * Has only ids, because a group's name may be hidden, and a store need not record it.
 *
 * @param count - may exceed the ids that are given
 */
export function unjoinedStoresText(ids: readonly string[], count = ids.length): string {
  const listed = ids.slice(0, LISTED_MAX).map((id) => UniqueId.short(id as UniqueId));
  const more = count > listed.length ? ` and ${count - listed.length} more` : "";
  const groups = count === 1 ? "1 group" : `${count} groups`;
  return `this node has ${groups} on disk that it has not joined (${listed.join(", ")}${more}), and such groups are neither repaired nor backed up`;
}
