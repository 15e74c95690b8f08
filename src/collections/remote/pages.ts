import { badOption, kindOf, LIMITS } from "../../env/index.ts";
import type { Key } from "../keys.ts";
import { countOf } from "../queue/options.ts";
import type { PageMethod } from "../remote-methods.ts";
import { optionsOf, type RemoteCall, type Step } from "./calls.ts";
import type { AnyView, Exposed } from "./exposed.ts";

/** Yields the items of a page, and undefined for each row that it skips, so that the reader can pause during a long scan. */
export type Page = Iterable<{ readonly item: unknown } | undefined>;

export function planPage(
  source: Exposed,
  { arity = 0, options: known = [], rows, itemOf }: PageMethod<AnyView>,
  call: RemoteCall,
): Step {
  const max = LIMITS.remotePageItemsMax;
  const { offset = 0, limit = max, prefix, ...options } = optionsOf(call, arity, ["offset", "limit", ...known]);
  const isWanted = prefixFilterOf(prefix);
  let [toSkip, left] = [countOf("offset", offset, 0), countOf("limit", limit, 1, max)];
  function* open(): Page {
    for (const row of rows(source, ...([...call.slice(2, 2 + arity), options] as never[]))) {
      if (isWanted?.((row as { key: Key }).key) === false || toSkip-- > 0) yield undefined;
      else {
        yield { item: itemOf === undefined ? row : itemOf(row as never) };
        if (--left === 0) return;
      }
    }
  }
  return { type: "page", open };
}

export function prefixFilterOf(prefix: unknown): ((key: Key) => boolean) | undefined {
  if (prefix === undefined) return undefined;
  if (typeof prefix !== "string") throw badOption("prefix", `must be a string, got ${kindOf(prefix)}`);
  return (key) => typeof key === "string" && key.startsWith(prefix);
}
