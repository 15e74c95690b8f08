import { checkInteger } from "../../env/index.ts";
import type { Key } from "../keys.ts";
import type { PageMethod } from "../remote-methods.ts";
import { KeyedCollection } from "../state/index.ts";
import { prefixFilterOf } from "../views/scan.ts";
import { keyOfJob, optionsOf, type RemoteCall, type Step } from "./calls.ts";
import type { AnyView, Exposed } from "./exposed.ts";
import type { RemoteHost } from "./host.ts";

const SORT_STEP_KEYS = 32;

/**
 * Yields the items of a page, and undefined for each row that it skips, so that the reader can pause during a long
 * scan.
 */
export type Page = Iterable<{ readonly item: unknown } | undefined>;

export function planPage(
  source: Exposed,
  { arity = 0, options: known = [], rows, itemOf }: PageMethod<AnyView>,
  call: RemoteCall,
): Step {
  // Without a limit, the read returns everything, or fails because the reply is full.
  const all = Number.MAX_SAFE_INTEGER;
  const { offset = 0, limit = all, prefix, ...options } = optionsOf(call, arity, ["offset", "limit", ...known]);
  const isWanted = prefixFilterOf(prefix);
  let [toSkip, left] = [checkInteger("offset", offset, 0), checkInteger("limit", limit, 1)];
  function* open(): Page {
    for (const row of rows(source, ...([...call.slice(2, 2 + arity), options] as never[]))) {
      if (isWanted?.((row as { key: Key }).key) === false || toSkip-- > 0) yield undefined;
      else {
        yield { item: itemOf === undefined ? row : itemOf(row as never) };
        if (--left === 0) return;
      }
    }
  }
  return { type: "page", open, idempotencyKeyIn: source.methods.queue && keyOfJob };
}

/** A `scan` is an ordinary read, once the keys are sorted. For a large collection, that takes many event-loop ticks. */
export function planScan({ member }: RemoteHost, source: Exposed, call: RemoteCall): Step {
  const options = optionsOf(call, 0, ["cursor", "limit", "prefix"]);
  function* prepare(): Page {
    for (;;) {
      // A snapshot may replace the collection between two steps.
      const { now } = member.replicaViewOf(source.name);
      if (!(now instanceof KeyedCollection) || now.sortedKeys.sort(SORT_STEP_KEYS)) return;
      yield undefined;
    }
  }
  return { type: "read", prepare, read: () => source.read([source.name, "scan", options]) };
}
