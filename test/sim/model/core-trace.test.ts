import { doesNotMatch, equal, ok, throws } from "node:assert/strict";
import { describe, it } from "node:test";
import { SeededRandom } from "../../../src/env/virtual/seeded-random.ts";
import { Raft } from "../../../src/raft/index.ts";
import { runInBench } from "../../features/raft/bench.ts";
import { FIRST_SEED } from "../../support/seeds.ts";
import { CoreModel, type State, type Trail } from "./core.ts";
import { VIOLATIONS, type Violation } from "./core-invariants.ts";
import type { Event } from "./core-members.ts";
import { SCENARIOS } from "./core-scenarios.ts";
import { printHistory, printViolation } from "./core-trace.ts";
import { explore } from "./explore.ts";
import { openCore, openMutatedCore } from "./open-core.ts";

/** The positions, such as `3/2`, of the entries that any member has reported as committed. */
function committedIn(text: string): string[] {
  return (text.match(/^\w+: committed .*/gm) ?? []).flatMap((line) => line.match(/\d+\/\d+/g) ?? []);
}

/** Each test reads the output of the bench, and shares no code with the model's invariants. */
const SHOWS = {
  "an assertion fails": (text) => /^assertion: /m.test(text),
  "a term has two leaders": (text) => /(becomes leader of term \d+\n).*\1/s.test(text),
  "a leader lacks a committed entry": (text) => {
    const leader = text.match(/\w+(?=: becomes leader)/g)?.at(-1);
    const log = text.split(`log ${leader}\n----\n`)[1]?.split("\n")[0] ?? "";
    return committedIn(text).some((position) => !log.includes(position));
  },
  "a stale read": (text) => {
    const [before = "", after = ""] = text.split(/^read \w+ 0/m);
    const index = Number(/: read 0 at (\d+)/.exec(after)?.[1]);
    return committedIn(before).some((position) => Number.parseInt(position, 10) > index);
  },
  "two leases": (text) => /has a lease until \d+\n\w+ has a lease/.test(text),
  "a healthy store counts as rolled back": (text) => /^\w+ rolled-back /m.test(text),
} satisfies { [V in Violation]?: (text: string) => boolean };

describe("a violation prints a data test that shows it in the bench, and only with the bug", () => {
  const cases: readonly (readonly [mutation: string, keyof typeof SCENARIOS, keyof typeof SHOWS])[] = [
    ["deposed-leader-stops-member", "a deposed leader reaches a member that fetches", "an assertion fails"],
    ["forgotten-vote", "two candidates and a crash", "a term has two leaders"],
    ["reply-of-old-term-counts", "a reply outlives its term", "a leader lacks a committed entry"],
    ["read-before-own-commit", "a new leader reads", "a stale read"],
    ["lease-from-answer", "time passes during a round", "two leases"],
    ["late-rejection-is-rollback", "lost, late and repeated messages", "a healthy store counts as rolled back"],
  ];
  for (const [mutation, title, kind] of cases) {
    it(`${mutation}: ${kind}`, async () => {
      const Core = await openMutatedCore(mutation);
      const { violation } = explore(new CoreModel(Core, SCENARIOS[title]), VIOLATIONS);
      ok(violation?.kind === kind);
      const text = printViolation(Core, SCENARIOS[title], violation);
      equal(runInBench(Core, text), text);
      ok(SHOWS[kind](text), text);
      const fixed = runInBench(Raft, text);
      ok(!SHOWS[kind](fixed), fixed);
    });
  }
});

describe("no step lacks a command", () => {
  const Core = openCore();

  it("the bench follows a random history of each scenario", () => {
    for (const [title, scenario] of Object.entries(SCENARIOS)) {
      const random = new SeededRandom(FIRST_SEED, title);
      const { start, stepsFrom } = new CoreModel(Core, scenario);
      let end = start;
      for (let steps = stepsFrom(end); steps.length > 0; steps = stepsFrom(end)) end = random.pick(steps).state;
      // It throws if the bench and the model differ after any event.
      const text = printHistory(Core, scenario, end, title);
      doesNotMatch(text, /^no such /m);
      equal(runInBench(Raft, text), text);
    }
  });

  const scenario = SCENARIOS["a transfer"];
  const { start, stepsFrom } = new CoreModel(Core, scenario);
  const written = stepsFrom(start).find(({ action }) => action === "ada write")?.state as State;

  it("an unknown event is an error", () => {
    const trail = { ...(written.trail as Trail), event: { type: "flood" } as unknown as Event };
    trail.member.outcomes.set(trail.event, { member: trail.member, sent: [], reads: [] });
    throws(() => printHistory(Core, scenario, { ...written, trail }, ""), /add a command for the event "flood"/);
  });

  it("a step that changes a member without an event is an error", () => {
    throws(() => printHistory(Core, scenario, { ...start, members: written.members }, ""), /the bench must reach/);
  });
});
