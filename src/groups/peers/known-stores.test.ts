import { equal, match } from "node:assert/strict";
import { describe, it } from "node:test";
import { peer, store } from "../../../test/support/groups/kit.ts";
import { LIMITS } from "../../env/index.ts";
import { KnownStores, STORE_HISTORY_IDS_MAX, type StoreHistory } from "./known-stores.ts";
import { NO_STORE } from "./member-status-codec.ts";

const ADA = peer("ada");
const STORE = store("one");

/** Openings with these names, and `before` that are not listed. */
function opened(names: string, before = 0): StoreHistory {
  return { count: before + names.length, ids: [...names] };
}

/** A memory that saw these openings of ada's store, one after the other. */
function having(...seen: readonly StoreHistory[]): KnownStores {
  const knownStores = new KnownStores();
  for (const openings of seen) knownStores.remember(ADA, STORE, openings);
  return knownStores;
}

describe("the known stores of peers", () => {
  const rows: readonly [title: string, seen: StoreHistory[], shown: StoreHistory, expected: RegExp | undefined][] = [
    ["a store never seen", [], opened("abc"), undefined],
    ["the same opening over another link", [opened("abc")], opened("abc"), undefined],
    ["the next opening", [opened("abc")], opened("abcd"), undefined],
    ["several later", [opened("abc")], opened("abcdefg"), undefined],
    ["an older copy, opened once more", [opened("abcd")], opened("abx"), /open count went down/],
    ["an older copy, opened as often", [opened("abcd")], opened("abxy"), /history differs/],
    ["an older copy, opened more often", [opened("abcd")], opened("abxyz"), /history differs/],
    ["the twin of the one that was seen", [opened("abc")], opened("abx"), /history differs/],
    ["ids that are not listed any more", [opened("bc", 1)], opened("defg", 3), undefined],
    ["so many later that it cannot be told", [opened("abc")], opened("xyz", 9), undefined],
    ["the last that can be told", [opened("abc")], opened("cde", 2), undefined],
    ["the last that can be told, wrong", [opened("abc")], opened("xde", 2), /history differs/],
    ["a delayed word of an earlier life", [opened("abc"), opened("abcd")], opened("abc"), /open count went down/],
    ["a member whose store is not open yet", [opened("abc")], opened(""), undefined],
  ];
  for (const [title, seen, shown, expected] of rows) {
    it(title, () => {
      const doubt = having(...seen).refusalOf(ADA, STORE, shown);
      if (expected === undefined) equal(doubt, undefined);
      else match(doubt ?? "", expected);
    });
  }

  it("a store that was replaced is rejected if it returns", () => {
    const knownStores = having(opened("ab"));
    // The next store was reported in a status, which has no openings.
    knownStores.remember(ADA, store("two"));
    equal(knownStores.refusalOf(ADA, store("two"), opened("x")), undefined);
    knownStores.remember(ADA, store("two"), opened("x"));
    match(knownStores.refusalOf(ADA, STORE, opened("abc")) ?? "", /already replaced/);
    equal(knownStores.refusalOf(ADA, store("two"), opened("xy")), undefined);
    equal(knownStores.refusalOf(peer("bob"), STORE, opened("abc")), undefined);
  });

  it("a replacement store must be one that was never seen before", () => {
    const knownStores = having(opened("ab"));
    equal(knownStores.refusalOfSuccessor(ADA, store("two")), undefined);
    equal(knownStores.refusalOfSuccessor(peer("bob"), STORE), undefined);
    match(knownStores.refusalOfSuccessor(ADA, STORE) ?? "", /switched back/);
  });

  it("ignores a store that is not open yet", () => {
    const knownStores = having(opened("ab"));
    knownStores.remember(ADA, NO_STORE);
    knownStores.remember(ADA, NO_STORE, opened("x"));
    equal(knownStores.refusalOf(ADA, STORE, opened("abc")), undefined);
  });

  it("are bounded, and the least recently seen peer is forgotten first", () => {
    const knownStores = having(opened("ab"));
    for (let i = 1; i < LIMITS.memberConnectionsMax; i++) knownStores.remember(peer(`peer ${i}`), STORE, opened("ab"));
    knownStores.remember(ADA, STORE, opened("abc"));
    knownStores.remember(peer("one more"), STORE, opened("ab"));
    match(knownStores.refusalOf(ADA, STORE, opened("abx")) ?? "", /history differs/);
    equal(knownStores.refusalOf(peer("peer 1"), STORE, opened("xy")), undefined);
  });

  it("the ids in a hello leave room for the rest of it", () => {
    equal(STORE_HISTORY_IDS_MAX * 16 * 4 <= LIMITS.helloBytesMax, true);
  });
});
