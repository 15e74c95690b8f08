import type { PeerId } from "../../identity/index.ts";
import type { Address } from "../../transport/index.ts";
import type { BootstrapAddressesInit } from "./bootstrap-addresses.ts";
import { type AnswerView, RECHECK_MS, silentAddressesOf, silentHostsOf } from "./bootstrap-answers.ts";
import { type BootstrapBackoff, URGENT_RETRY_MS } from "./bootstrap-backoff.ts";
import { type BootstrapItem, type BootstrapSource, sourcesOf } from "./bootstrap-items.ts";

/** Asks all bootstrap addresses on behalf of one group. */
export interface BootstrapInquiry {
  /** The addresses that have not answered. */
  unanswered(): readonly string[];
  /**
   * The same without dead hosts: those that an earlier inquiry has waited for, and that have stayed silent, even when
   * this one dialled them.
   */
  silent(): readonly string[];
  /** One key for each node behind `unanswered`, which is its peer id if that is known. */
  hosts(): readonly string[];
  end(): void;
}

interface BootstrapInquiriesInit
  extends Pick<BootstrapAddressesInit, "scope" | "nowMs" | "hasEntry" | "peersByAddress"> {
  readonly items: () => readonly BootstrapItem[];
  readonly backoff: Pick<BootstrapBackoff, "scheduleDial">;
  readonly resolveItem: (bootstrap: BootstrapItem) => void;
  readonly dialSource: (bootstrap: BootstrapItem, source: BootstrapSource) => void;
}

/**
 * Tracks the inquiries of groups that wait for the bootstrap addresses to answer.
 *
 * An inquiry is active from `ask` until its `end`. If an earlier one has waited for a source, it starts with a recheck
 * of `RECHECK_MS`. Only after that does `silent` leave out dead hosts.
 */
export class BootstrapInquiries {
  readonly #inquiries = new Set<{ readonly onChange: () => void; readonly startMs: number }>();
  readonly #init: BootstrapInquiriesInit;

  constructor(init: BootstrapInquiriesInit) {
    this.#init = init;
  }

  get isActive(): boolean {
    return this.#inquiries.size > 0;
  }

  /** Undefined if no inquiry is active. */
  get oldestStartMs(): number | undefined {
    const [oldest] = this.#inquiries;
    return oldest?.startMs;
  }

  /**
   * Looks all names up again, and dials all addresses that lead to no known peer, until the inquiry ends.
   *
   * @param onChange - called after a lookup or a dial that may have changed which addresses are silent
   */
  ask(onChange: () => void, group: () => Pick<AnswerView, "hasRelays" | "isMember" | "isOwn">): BootstrapInquiry {
    const { nowMs, hasEntry, peersByAddress, scope } = this.#init;
    const inquiry = { onChange, startMs: nowMs() };
    const sinceMs = inquiry.startMs - URGENT_RETRY_MS.maxMs;
    let isRechecked = !this.#redialAwaited(sinceMs);
    const onRechecked = (): void => {
      isRechecked = true;
      onChange();
    };
    const recheck = isRechecked ? undefined : scope.after(RECHECK_MS, onRechecked);
    if (this.#inquiries.size === 0)
      for (const source of sourcesOf(this.#init.items()))
        if (source.timer !== undefined && source.failures > 0 && !source.isRefused)
          this.#init.backoff.scheduleDial(source, 0);
    this.#inquiries.add(inquiry);
    for (const bootstrap of scope.isClosed ? [] : this.#init.items())
      if (bootstrap.lookedUpMs < sinceMs && bootstrap.rendezvous === undefined) this.#init.resolveItem(bootstrap);
    const list = (skipsDead: boolean, silentOf = silentAddressesOf): readonly string[] => {
      let owners: ReadonlyMap<Address, PeerId> | undefined;
      const ownerOf = (address: Address): PeerId | undefined => {
        owners ??= peersByAddress();
        return owners.get(address);
      };
      const view = { ...group(), sinceMs, nowMs: nowMs(), skipsDead, hasEntry, ownerOf };
      return this.#init.items().flatMap((bootstrap) => silentOf(bootstrap, view));
    };
    const end = (): void => {
      recheck?.cancel();
      this.#inquiries.delete(inquiry);
    };
    return {
      unanswered: () => list(false),
      silent: () => list(isRechecked),
      hosts: () => list(false, silentHostsOf),
      end,
    };
  }

  /**
   * Dials the sources that an earlier inquiry has waited for, unless a dial has started since `sinceMs`. An older one
   * that is still in flight does not count, because the host may have returned after its last packet.
   *
   * @returns whether there are such sources
   */
  #redialAwaited(sinceMs: number): boolean {
    if (this.#init.scope.isClosed) return false;
    for (const bootstrap of this.#init.items()) {
      for (const source of bootstrap.sources.values()) {
        if (source.awaitedMs === undefined || (source.isDialling && source.dialledMs >= sinceMs)) continue;
        source.timer?.cancel();
        source.timer = undefined;
        this.#init.dialSource(bootstrap, source);
      }
    }
    return sourcesOf(this.#init.items()).some(({ awaitedMs }) => awaitedMs !== undefined);
  }

  notify(): void {
    for (const { onChange } of [...this.#inquiries]) onChange();
  }
}
