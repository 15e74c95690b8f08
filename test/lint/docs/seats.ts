// The releases of `seats.ts` in "Changing your application", which prints the first one, and the later ones as changes.
import { equal } from "node:assert/strict";
import { textOf } from "./programs.ts";

export const GUIDE = textOf("docs/guides/changing.md");

/** The guide only describes this release. */
const FIRST_CLASS = `
import { defineClassMachine, Rejection } from "mosaik";

type Command = { type: "take"; seat: number; guest: string };
type Saved = { taken: Map<number, string> };

class Theatre {
  #taken = new Map<number, string>();

  apply({ seat, guest }: Command) {
    if (this.#taken.has(seat)) throw new Rejection("taken");
    this.#taken.set(seat, guest);
  }
  query(seat: number) {
    return this.#taken.get(seat);
  }
  snapshot() {
    return [{ taken: this.#taken }];
  }
  restore([chunk]: Iterable<unknown>) {
    this.#taken = (chunk as Saved).taken;
  }
}

export const Seats = defineClassMachine("seats", () => new Theatre(), { commands: ["take"] });

export function commands(random: () => number): Command {
  return { type: "take", seat: Math.ceil(random() * 50), guest: random() < 0.5 ? "ada" : "bob" };
}
`;

/** The blocks of a page that start with the name of this file. */
export function filesOf(page: string, file: string): string[] {
  const blocks = [...page.matchAll(/^```\w+\n\/\/ (\S+)\n(.*?)^```$/gms)];
  return blocks.filter(([, name]) => name === file).map(([, , code = ""]) => code);
}

function patch(source: string, diff = ""): string {
  return diff.split("@@\n").reduce((text, hunk) => {
    const before = hunk.replace(/^\+.*\n|^./gm, "");
    const after = hunk.replace(/^-.*\n|^./gm, "");
    const parts = text.split(before);
    equal(parts.length, 2, `this change must fit in exactly one place:\n${hunk}`);
    return parts.join(after);
  }, source);
}

const [first = "", lastClass = ""] = filesOf(GUIDE, "seats.ts");
const [waitingList, rule, rename] = Array.from(GUIDE.matchAll(/^```diff\n(.*?)^```$/gms), ([, diff]) => diff);
const second = patch(first, waitingList);
const third = patch(second, rule);
const fourth = patch(third.replaceAll("state.taken", "state.holders"), rename);

export const SEATS = { first, second, third, fourth, firstClass: FIRST_CLASS, lastClass };
