import { deepEqual, equal } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { missingIn, recording } from "./recordings.ts";

interface Exchange {
  readonly request: string;
  /** The status or the kind of watch, if any, and the body. */
  readonly reply: { readonly head: string; readonly body: unknown };
}

/** The requests and replies of the gateway protocol, which `test/compat/gateway/protocol.test.ts` checks against the source. */
export function pinnedExchanges(): Exchange[] {
  const text = readFileSync(join(import.meta.dirname, "../compat/gateway/exchanges.txt"), "utf8");
  return text
    .trimEnd()
    .split("\n")
    .map((line) => {
      const [, request = "", head = "", body = ""] = /^(.*?[\]}]) (?:(\w+) )?(.*)$/.exec(line) ?? [];
      return { request, reply: { head, body: JSON.parse(body) } };
    });
}

/** `--update` rewrites the pinned exchanges, so this compares them with the frozen copy of a release. */
export function testExchanges(version: string): void {
  test(`a gateway answers each request of a ${version} client with every field that ${version} sent`, () => {
    const pinned = pinnedExchanges();
    for (const { request, reply } of recording<Exchange[]>(version, "gateway")) {
      // Some requests occur twice, and later versions may insert others.
      const today = pinned.splice(0, pinned.findIndex((one) => one.request === request) + 1).at(-1);
      equal(today?.request, request);
      deepEqual(missingIn(today.reply, reply, JSON.stringify), [], request);
    }
  });
}
