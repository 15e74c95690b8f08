/**
 * A search for jobs is sent as a request for a page: its `key` is the jobs' key, and its `state` holds the other
 * filters.
 */
import type { ReadRequest } from "./frames.ts";

/** As `JobSearch` in the collections, which this layer may not import. */
export interface SentSearch {
  readonly state?: string | undefined;
  readonly key?: string | undefined;
  readonly hashOfName?: string | undefined;
  readonly hash?: string | undefined;
  readonly offset: number;
  readonly limit: number;
}

type SearchFields = Pick<ReadRequest, "key" | "page">;

/** The state, the hash of a name, and a hash. Each may be empty. */
const FILTERS = /^search:(\w*):(\w*):(\w*)$/;

export function encodeSearch({ state, key, hashOfName, hash, offset, limit }: SentSearch): SearchFields {
  return { key, page: { state: ["search", state, hashOfName, hash].join(":"), offset, limit } };
}

/** Undefined if the request is not a search. */
export function decodeSearch({ key, page }: SearchFields): SentSearch | undefined {
  const filters = page && FILTERS.exec(page.state);
  if (!filters) return undefined;
  const [, state, hashOfName, hash] = filters.map((text) => text || undefined);
  return { state, key, hashOfName, hash, offset: page.offset, limit: page.limit };
}
