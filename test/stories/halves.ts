import { ok } from "node:assert/strict";
import { simulateStory } from "../../src/sim/simulate.ts";
import { stories } from "./story.ts";
import "./all.ts";

/** Every second story, as a name and a test. The runner gives each file one core, and all stories in one file would take minutes longer. */
export function testsOfStories(half: "even" | "odd"): readonly (readonly [string, () => Promise<void>])[] {
  const chosen = stories().filter((_, at) => (at % 2 === 0) === (half === "even"));
  ok(chosen.length > 0, "there are stories");
  return chosen.map(({ name, scenario, faults }) => [name, () => simulateStory(scenario, { seeds: 10, faults })]);
}
