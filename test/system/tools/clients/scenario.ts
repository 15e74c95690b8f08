import type { Remote } from "../../../../src/client/types.ts";
import type { Queue } from "../../../../src/collections/index.ts";
import type { Driver, Settings } from "./driver.ts";
import type { Rule } from "./proxy.ts";

/** What a scenario works with. It has a dedicated key, queue and proxy, and cannot see which language it tests. */
export interface Setup {
  readonly proxy: { readonly url: string; rule: Rule };
  readonly gatewayUrl: string;
  /** A client under test, behind the proxy. */
  readonly client: Driver;
  /** A second client under test, which bypasses the proxy. */
  readonly other: Driver;
  /** Opens a further client, by default behind the proxy. */
  connect(settings: Partial<Settings>): Driver;
  /** The queue, for adding and inspecting jobs. It bypasses the proxy. */
  readonly jobs: Remote<Queue<unknown, unknown>>;
  until(isTrue: () => unknown): Promise<void>;
}

export type Scenarios = Readonly<Record<string, (setup: Setup) => Promise<void>>>;
