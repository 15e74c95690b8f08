// The ways in which an application changes its state machine. Commands return nothing, because a wrong state is then hardest to notice.
import { z } from "zod";
import { Rejection } from "../../../../src/env/index.ts";
import {
  type AnyMachine,
  type ApplyContext,
  command,
  defineClassMachine,
  defineMachine,
} from "../../../../src/groups/index.ts";

/** What the query `view` returns. A build omits the figures that it does not have. */
export type View = Partial<Record<"total" | "sales" | "tips", number>>;

/** A command, and what its caller expects it to add. */
export type Write = readonly [command: unknown, adds: View];

export interface Change {
  readonly title: string;
  readonly before: AnyMachine;
  readonly after: AnyMachine;
  /** What the new build sends. The old one sends `SALE`. */
  readonly writes: readonly Write[];
  /** The new version takes effect before the rollback, and the new build then sends this. */
  readonly afterSwitch?: Write;
  /**
   * - `right`: the deploy and the rollback are right, and nothing is reported.
   * - `one-way`: the deploy is right, and the rollback is right or reported.
   * - `reported`: whatever goes wrong is reported.
   * - `silent`: the state can be wrong without a report, so only `checkHistory` catches it.
   */
  readonly expected: "right" | "one-way" | "reported" | "silent";
  /** The error of `checkHistory`, if it has one. */
  readonly caught?: RegExp;
}

export const SALE: Write = [{ sell: { price: 5 } }, { total: 5, sales: 1 }];
const TIP: Write = [{ tip: 2 }, { tips: 2 }];
const DOUBLED: Write = [SALE[0], { total: 10, sales: 1 }];
const SMALL: Write = [{ sell: { price: 1 } }, { total: 1, sales: 1 }];
const RENAMED: Write = [{ charge: { price: 5 } }, SALE[1]];

type Sale = { price: number };
/** The fields of all builds. */
type State = { total: number; sum: number; tips: number; stats: { sales: number; tips: number } };

const initial = () => ({ total: 0, stats: { sales: 0 } });
const view = (state: State): View => ({ total: state.total, sales: state.stats.sales });
function sell(state: State, { price }: Sale): void {
  state.total += price;
  state.stats.sales++;
}
function tip(state: State, amount: number): void {
  state.tips += amount;
}

const till = (parts: object = {}): AnyMachine =>
  defineMachine("till", { state: initial as () => State, commands: { sell }, queries: { view }, ...parts });
const selling = <Input = Sale>(priceOf: (input: Input, context: ApplyContext) => number) => ({
  commands: {
    sell: (state: State, input: Input, context: ApplyContext) => sell(state, { price: priceOf(input, context) }),
  },
});
const migrating = (migration: (state: State) => unknown) => ({ version: 2, migrations: { 2: migration } });

const WITH_TIPS = {
  state: () => ({ ...initial(), tips: 0 }),
  queries: { view: (state: State) => ({ ...view(state), tips: state.tips }) },
};
const TIPPING_SALE = {
  sell(state: State, sale: Sale) {
    sell(state, sale);
    tip(state, 1);
  },
};
const RENAMED_FIELD = {
  state: () => ({ sum: 0, stats: { sales: 0 } }),
  commands: {
    sell(state: State, { price }: Sale) {
      state.sum += price;
      state.stats.sales++;
    },
  },
  queries: { view: (state: State) => ({ ...view(state), total: state.sum }) },
};
const REMOVED_FIELD = {
  state: () => ({ total: 0 }),
  commands: {
    sell(state: State, { price }: Sale) {
      state.total += price;
    },
  },
  queries: { view: ({ total }: State) => ({ total }) },
};
const NESTED_FIELD = {
  state: () => ({ total: 0, stats: { tips: 0, sales: 0 } }),
  commands: {
    sell,
    tip(state: State, amount: number) {
      state.stats.tips += amount;
    },
  },
  queries: { view: (state: State) => ({ ...view(state), tips: state.stats.tips }) },
};
const RULE = selling(({ price }) => {
  if (price > 3) throw new Rejection("too-expensive");
  return price;
});
const DOUBLING = selling(({ price }) => 2 * price);
const BRANCH = { version: 2, ...selling(({ price }, { version }) => (version < 2 ? price : 2 * price)) };
const SALE_WITH_DEFAULT = command(
  z.object({ price: z.number(), count: z.number().default(1) }),
  (state: State, { price, count }) => sell(state, { price: price * count }),
);
const OWN_SNAPSHOTS = {
  snapshot: (state: State) => [state.total, state.stats.sales],
  restore: ([total, sales]: number[]) => ({ total, stats: { sales } }),
};

interface ClassParts {
  /** The commands that it knows, which all sell. */
  readonly names?: readonly string[];
  readonly throwsForUnknown?: boolean;
  readonly hasSnapshots?: boolean;
  /** A new field with its command, and the value that snapshots omit and `restore` fills in. */
  readonly tips?: { readonly fallback?: number };
  readonly options?: object;
}

function tillClass({
  names = ["sell"],
  throwsForUnknown,
  hasSnapshots = true,
  tips,
  options,
}: ClassParts = {}): AnyMachine {
  class Till {
    state = { ...initial(), ...(tips && { tips: 0 }) } as State;
    apply(sent: Record<string, unknown>): void {
      const name = names.find((known) => known in sent);
      if (name !== undefined) sell(this.state, sent[name] as Sale);
      else if (tips && "tip" in sent) tip(this.state, sent["tip"] as number);
      else if (throwsForUnknown) throw new Error("unknown command");
    }
    query(): View {
      return (tips ? WITH_TIPS.queries.view : view)(this.state);
    }
  }
  class SavedTill extends Till {
    snapshot(): object[] {
      const { total, stats } = this.state;
      return [this.state.tips === tips?.fallback ? { total, stats } : this.state];
    }
    restore([chunk]: Iterable<unknown>): void {
      const saved = chunk as State;
      this.state = {
        total: saved.total,
        stats: saved.stats,
        ...(tips && { tips: saved.tips ?? tips.fallback }),
      } as State;
    }
  }
  return defineClassMachine("till", () => (hasSnapshots ? new SavedTill() : new Till()), {
    commands: "unnamed",
    ...options,
  });
}

type Details = Partial<Change> & Pick<Change, "expected">;

function functions(title: string, parts: object, details: Details): Change {
  return { title, before: till(), after: till(parts), writes: [SALE], ...details };
}

function classes(title: string, parts: ClassParts, details: Details): Change {
  return { title: `class: ${title}`, before: tillClass(), after: tillClass(parts), writes: [SALE], ...details };
}

const BOTH_NAMES = { names: ["sell", "charge"] };
const LISTED_TIP = { options: { commands: ["sell", "tip"] } };
const LISTED = { before: tillClass({ options: { commands: ["sell"] } }) };

export const CHANGES: readonly Change[] = [
  functions("change nothing", {}, { expected: "right" }),
  functions(
    "add a field for a new command",
    { ...WITH_TIPS, commands: { sell, tip } },
    { writes: [SALE, TIP], expected: "one-way" },
  ),
  functions(
    "add a field that old commands change",
    { ...WITH_TIPS, commands: TIPPING_SALE },
    { writes: [[SALE[0], { ...SALE[1], tips: 1 }]], expected: "silent", caught: /state.tips is 0 .* but 1/ },
  ),
  functions("rename a field", RENAMED_FIELD, { expected: "reported", caught: /state.total is 0 .* but undefined/ }),
  functions(
    "rename a field, with a migration",
    { ...RENAMED_FIELD, ...migrating(({ total, stats }) => ({ stats, sum: total })) },
    { expected: "one-way" },
  ),
  functions("remove a field", REMOVED_FIELD, {
    expected: "silent",
    caught: /state.stats is { sales: 0 } .* but undefined/,
  }),
  functions(
    "remove a field, with a migration",
    { ...REMOVED_FIELD, ...migrating(({ total }) => ({ total })) },
    { expected: "one-way" },
  ),
  functions("add a nested field", NESTED_FIELD, {
    writes: [SALE, TIP],
    expected: "silent",
    caught: /state.stats.tips is undefined .* but 0/,
  }),
  functions(
    "add a nested field, with a migration",
    { ...NESTED_FIELD, ...migrating(({ stats }) => void Object.assign(stats, { tips: 0 })) },
    { writes: [SALE, TIP], expected: "one-way" },
  ),
  functions(
    "change an initial value",
    { state: () => ({ ...initial(), total: 100 }) },
    { expected: "reported", caught: /state.total is 0 .* but 100/ },
  ),
  functions("add a command", { commands: { sell, charge: sell } }, { writes: [SALE, RENAMED], expected: "one-way" }),
  functions("change a command", DOUBLING, {
    writes: [DOUBLED],
    expected: "reported",
    caught: /state.total is 5 .* but 10/,
  }),
  functions("add a rule", RULE, { writes: [SMALL], expected: "reported", caught: /rejected with 'too-expensive'/ }),
  functions(
    "change a command, with a new version but no branch",
    { ...DOUBLING, version: 2 },
    { writes: [DOUBLED], expected: "reported", caught: /state.total is 5 .* but 10/ },
  ),
  functions("change a command, with a branch", BRANCH, { expected: "right" }),
  functions("change a command, with a branch, and wait for the switch", BRANCH, {
    afterSwitch: DOUBLED,
    expected: "one-way",
  }),
  functions(
    "rename or remove a command",
    { commands: { charge: sell } },
    { writes: [RENAMED], expected: "reported", caught: /sell.*cannot be decoded/ },
  ),
  functions(
    "reshape an input",
    selling(({ amount }: { amount: number }) => amount),
    { writes: [[{ sell: { amount: 5 } }, SALE[1]]], expected: "reported", caught: /state.total is 5 .* but NaN/ },
  ),
  functions(
    "add a default to a schema",
    { commands: { sell: SALE_WITH_DEFAULT } },
    { expected: "reported", caught: /state.total is 5 .* but NaN/ },
  ),
  functions(
    "add an optional input",
    selling(({ price, count = 1 }: Sale & { count?: number }) => price * count),
    { writes: [[{ sell: { price: 5, count: 2 } }, DOUBLED[1]]], expected: "reported" },
  ),
  functions("add a query", { queries: { view, total: ({ total }: State) => total } }, { expected: "right" }),
  functions("add `snapshot` and `restore`", OWN_SNAPSHOTS, {
    expected: "reported",
    caught: /cannot restore the snapshot/,
  }),
  functions(
    "add `snapshot` and `restore`, with a migration",
    { ...OWN_SNAPSHOTS, ...migrating((state) => state) },
    { expected: "one-way" },
  ),
  classes("change nothing", {}, { expected: "right" }),
  classes("add a command", BOTH_NAMES, { writes: [SALE, RENAMED], expected: "reported" }),
  classes(
    "add a command, with a list of `commands`",
    { ...BOTH_NAMES, options: { commands: ["sell", "charge"] } },
    { ...LISTED, writes: [SALE, RENAMED], expected: "one-way" },
  ),
  classes("add a command that the old class throws for", BOTH_NAMES, {
    before: tillClass({ throwsForUnknown: true }),
    writes: [SALE, RENAMED],
    expected: "reported",
  }),
  classes(
    "rename a command",
    { names: ["charge"] },
    { writes: [RENAMED], expected: "reported", caught: /total is 5 .* but 0/ },
  ),
  classes(
    "add a field",
    { ...LISTED_TIP, tips: {} },
    { ...LISTED, writes: [SALE, TIP], expected: "silent", caught: /tips is undefined .* but 0/ },
  ),
  classes(
    "add a field, with a default in `restore`",
    { ...LISTED_TIP, tips: { fallback: 0 } },
    { ...LISTED, writes: [SALE, TIP], expected: "one-way" },
  ),
  classes("add snapshots", {}, { before: tillClass({ hasSnapshots: false }), expected: "one-way" }),
];
