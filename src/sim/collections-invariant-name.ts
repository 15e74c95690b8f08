/** Names of the invariants of collections. `docs/internals/simulator.md` explains each. */
export type CollectionsInvariantName =
  | "local-reads"
  | "counters"
  | "transactions"
  | "lifetimes"
  | "real-time-ttl"
  | "locks"
  | "lock-holders"
  | "keeps-locks"
  | "tokens-grow"
  | "terms-grow"
  | "one-history"
  | "outcomes"
  | "full-group"
  | "stocks"
  | "watched-changes"
  | "unexplained-failure";
