import { isRendezvous, type RendezvousItem } from "../options/index.ts";
import type { BootstrapAddressesInit } from "./bootstrap-addresses.ts";
import type { BootstrapBackoff } from "./bootstrap-backoff.ts";
import type { BootstrapInquiries } from "./bootstrap-inquiries.ts";
import { type BootstrapItem, type BootstrapSource, isUnreachable, keyOf, newSource } from "./bootstrap-items.ts";
import type { BootstrapProblems } from "./bootstrap-problems.ts";
import { type FoundAddress, findAddresses } from "./find-addresses.ts";

/** A node without neighbours looks names up at this interval. It is longer than answers are cached. */
const ALONE_LOOKUP_MS = 5_000;
/** The time limit of a lookup, including its wait behind other ones. A later lookup follows. */
const LOOKUP_TIMEOUT_MS = 30_000;

interface BootstrapResolverInit
  extends Pick<BootstrapAddressesInit, "env" | "scope" | "nowMs" | "resolve" | "openRendezvous" | "hasNeighbours"> {
  readonly items: () => readonly BootstrapItem[];
  readonly reporter: Pick<BootstrapProblems, "reportSearch" | "reportUnreachable">;
  readonly backoff: Pick<BootstrapBackoff, "retryMs">;
  readonly inquiries: Pick<BootstrapInquiries, "isActive" | "notify">;
  /** Called when the sources of an item have been replaced. */
  readonly onSources: (bootstrap: BootstrapItem) => void;
}

/**
 * Turns bootstrap items into sources, by a lookup or a rendezvous search.
 *
 * An item is being looked up (`isLookingUp`), backing off after a failed lookup (`timer`), or idle, so it has at most
 * one lookup in flight. A source keeps its state for as long as its item's lookups return it. The result of a lookup is
 * ignored if its item has been replaced meanwhile.
 */
export class BootstrapResolver {
  readonly #init: BootstrapResolverInit;

  constructor(init: BootstrapResolverInit) {
    this.#init = init;
  }

  isLookupDue({ isLookingUp, lookedUpMs }: BootstrapItem): boolean {
    if (isLookingUp) return false;
    if (lookedUpMs === Number.NEGATIVE_INFINITY) return true;
    const isSearching = !this.#init.hasNeighbours() || this.#init.inquiries.isActive;
    return isSearching && this.#init.nowMs() - lookedUpMs >= ALONE_LOOKUP_MS;
  }

  resolveItem(bootstrap: BootstrapItem): void {
    const { env, scope, resolve, nowMs } = this.#init;
    const { item } = bootstrap;
    if (isRendezvous(item)) return this.#searchRendezvous(bootstrap, item);
    if (bootstrap.isLookingUp) return;
    bootstrap.isLookingUp = true;
    bootstrap.timer?.cancel();
    bootstrap.timer = undefined;
    const over = (): void => {
      bootstrap.isLookingUp = false;
      bootstrap.lookedUpMs = nowMs();
    };
    scope.spawn((signal) =>
      bootstrap.context.run(findAddresses, item, { env, resolve, signal, timeoutMs: LOOKUP_TIMEOUT_MS }).then(
        (found) => {
          over();
          if (!this.#init.items().includes(bootstrap)) return;
          bootstrap.failures = 0;
          this.#setAddresses(bootstrap, found);
          this.#init.inquiries.notify();
        },
        (cause: unknown) => {
          over();
          if (scope.isClosed || !this.#init.items().includes(bootstrap)) return;
          bootstrap.failures += 1;
          this.#init.reporter.reportUnreachable(bootstrap, bootstrap.failures, cause);
          bootstrap.timer = scope.after(
            this.#init.backoff.retryMs(bootstrap.failures, this.#init.inquiries.isActive),
            () => {
              bootstrap.timer = undefined;
              this.resolveItem(bootstrap);
            },
          );
        },
      ),
    );
  }

  #searchRendezvous(bootstrap: BootstrapItem, item: RendezvousItem): void {
    const { scope, nowMs, openRendezvous } = this.#init;
    if (scope.isClosed) return;
    bootstrap.lookedUpMs = nowMs();
    if (bootstrap.rendezvous !== undefined) return bootstrap.rendezvous.look();
    const onChange = (): void => {
      this.#setAddresses(bootstrap, rendezvous.found);
      this.#init.reporter.reportSearch(bootstrap);
    };
    const rendezvous = openRendezvous(item, onChange, (peer) => isUnreachable(bootstrap, peer));
    bootstrap.rendezvous = rendezvous;
  }

  /** Replaces the addresses of an item. Those that it has lost are not dialled again. */
  #setAddresses(bootstrap: BootstrapItem, found: readonly FoundAddress[]): void {
    const before = bootstrap.sources;
    const sourceOf = (one: FoundAddress): BootstrapSource => before.get(keyOf(one)) ?? newSource(one);
    bootstrap.sources = new Map(found.map((one) => [keyOf(one), sourceOf(one)]));
    for (const [key, source] of before) if (!bootstrap.sources.has(key)) source.timer?.cancel();
    this.#init.onSources(bootstrap);
  }
}
