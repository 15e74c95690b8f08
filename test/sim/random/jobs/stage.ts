import type { CollectionsRunContext } from "../collections/client.ts";
import type { Handlers } from "./handlers.ts";
import type { Ledger } from "./ledger.ts";
import type { JobsPlan } from "./plan.ts";

/** What the programs of one run share. */
export interface JobsStage {
  readonly context: CollectionsRunContext;
  readonly plan: JobsPlan;
  readonly ledger: Ledger;
  readonly handlers: Handlers;
  /** How often a handler may still overload its node before it calls `finish`. */
  floodsLeft: number;
}
