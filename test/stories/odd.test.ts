import { test } from "node:test";
import { testsOfStories } from "./halves.ts";

for (const [name, run] of testsOfStories("odd")) test(name, run);
