import { equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { batchOf } from "../../../test/support/groups/fixtures.ts";
import { ENTRY_NOOP, type Entry } from "../../raft/index.ts";
import { ENTRY_COMMANDS, ENTRY_SESSION, encodeRun, encodeTime } from "../log/entry-codec.ts";
import { holdsAllCommands } from "./successor-rule.ts";

const CONTENTS = {
  command: {
    kind: ENTRY_COMMANDS,
    data: encodeRun({ session: 3, number: 1, timeMs: 1, batches: [batchOf([Uint8Array.of(1)])] }),
  },
  time: { kind: ENTRY_COMMANDS, data: encodeTime(1) },
  session: { kind: ENTRY_SESSION, data: new Uint8Array() },
  noop: { kind: ENTRY_NOOP, data: new Uint8Array() },
};

/** A log that is compacted up to entry 8 of `baseTerm`. Each word is an entry, as `term:content`. */
function logOf(baseTerm: number, words: string): Parameters<typeof holdsAllCommands>[1] {
  const base = { index: 8, term: baseTerm };
  const entries = words.split(" ").map((word, at): Entry => {
    const [term, content] = word.split(":") as [string, keyof typeof CONTENTS];
    return { index: base.index + 1 + at, term: Number(term), ...CONTENTS[content] };
  });
  return { base, last: entries.at(-1) as Entry, entry: (index) => entries[index - base.index - 1] };
}

describe("a recovered log that ends at entry 10 of term 3", () => {
  const cases: readonly (readonly [title: string, baseTerm: number, words: string, isHeld: boolean])[] = [
    ["holds the same commands", 3, "3:command 3:command", true],
    ["holds a log with later entries that have no command", 3, "3:command 3:command 3:noop 4:session 4:time", true],
    ["holds a command of an earlier term before an entry of its own", 2, "2:command 3:noop 4:noop", true],
    ["holds a snapshot of its own term", 3, "4:noop", true],
    ["lacks a later command of its term", 3, "3:noop 3:noop 3:command", false],
    ["lacks a command of a later term", 3, "4:command", false],
    ["may lack a command of an earlier term, which a later leader has committed", 2, "2:command 4:noop", false],
    ["may lack what a snapshot of a later term hides", 4, "4:noop", false],
  ];
  for (const [title, baseTerm, words, isHeld] of cases)
    it(title, () => equal(holdsAllCommands({ index: 10, term: 3 }, logOf(baseTerm, words)), isHeld));
});
