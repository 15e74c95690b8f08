import { readFileSync } from "node:fs";
import { join } from "node:path";

export interface Exchange {
  readonly request: string;
  /** The status or the kind of watch, if any, and the body. */
  readonly reply: { readonly head: string; readonly body: unknown };
}

/** The requests and replies of the gateway protocol, which `test/compat/gateway/protocol.test.ts` checks against the source. */
export function pinnedExchanges(): Exchange[] {
  const text = readFileSync(join(import.meta.dirname, "../../compat/gateway/exchanges.txt"), "utf8");
  return text
    .trimEnd()
    .split("\n")
    .map((line) => {
      const [, request = "", head = "", body = ""] = /^(.*?[\]}]) (?:(\w+) )?(.*)$/.exec(line) ?? [];
      return { request, reply: { head, body: JSON.parse(body) } };
    });
}
