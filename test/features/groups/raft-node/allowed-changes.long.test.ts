// Each kind of change that docs/guides/changing.md allows halts no member, before or after the group switches to it.
import { deepEqual } from "node:assert/strict";
import {
  type AnyMachine,
  type ApplyContext,
  defineClassMachine,
  defineMachine,
  emit,
  Rejection,
  setTimer,
} from "../../../../src/index.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { Audits, Mails, NAMES, serviceOf } from "../outbox-kit.ts";

// biome-ignore lint/suspicious/noExplicitAny: each build has its own shape
type State = any;
type Command = (state: State, guest: string, context: ApplyContext) => void;

const take: Command = ({ taken }, guest) => void taken.push({ guest });
const build = (parts: object = {}, commands: Record<string, Command> = {}): AnyMachine =>
  defineMachine("seats", { state: (): State => ({ taken: [], note: "" }), commands: { take, ...commands }, ...parts });
/** `take`, and then this. */
const takeAnd = (more: Command): Record<string, Command> => ({
  take: (...input) => void [take(...input), more(...input)],
});
const mail: Command = (_, guest, context) => emit(context, Mails, guest);
const remind: Command = (_, guest, context) => setTimer(context, guest, context.timeMs + 3_600_000);
const withCount = { state: () => ({ count: 0, taken: [], note: "" }) };

function theatre(version: number): AnyMachine {
  const create = () => ({
    guests: [] as string[],
    apply({ take }: { take: string }, context: ApplyContext) {
      this.guests.push(context.version < 2 ? take : take.toUpperCase());
    },
    query() {},
    // The new build writes another layout for the same state.
    snapshot(this: { guests: string[] }) {
      return [version < 2 ? { taken: this.guests } : { holders: this.guests }];
    },
    restore([saved]: Iterable<State>) {
      this.guests = saved.holders ?? saved.taken;
    },
  });
  return defineClassMachine("seats", create, { commands: "unnamed", version });
}

interface Change {
  readonly from?: AnyMachine;
  readonly to: AnyMachine;
  /** Sent before the deploy, whose members then compact. */
  readonly retired?: string;
  /** Sent after the deploy. */
  readonly added?: string;
}

const CHANGES: Readonly<Record<string, Change>> = {
  "a new query": { to: build({ queries: { note: ({ note }: State) => note } }) },
  "a new field and command": { to: build(withCount, { count: (state) => ++state.count }), added: "count" },
  "a new field that an old command changes": {
    to: build(
      { ...withCount, version: 2 },
      takeAnd((state, _, { version }) => version >= 2 && state.count++),
    ),
  },
  "a changed rule and signature": {
    from: build({ signature: 100 }),
    to: build(
      { version: 2, signature: 1 },
      {
        take(state, guest, context) {
          if (context.version >= 2 && state.taken.length >= 1) throw new Rejection("full");
          take(state, guest, context);
        },
      },
    ),
  },
  "a renamed field": {
    to: build(
      {
        version: 2,
        state: () => ({ holders: [], note: "" }),
        migrations: { 2: ({ taken, note }: State) => ({ note, holders: taken }) },
      },
      { take: ({ holders }, guest) => void holders.push({ guest }) },
    ),
  },
  "a removed field, and a nested one": {
    to: build(
      {
        version: 2,
        state: () => ({ taken: [] }),
        migrations: { 2: ({ taken }: State) => ({ taken: taken.map((one: object) => ({ ...one, isPaid: false })) }) },
      },
      { take: ({ taken }, guest) => void taken.push({ isPaid: false, guest }) },
    ),
  },
  "a custom snapshot": {
    to: build({
      version: 2,
      migrations: { 2: () => {} },
      snapshot: (state: State) => [state],
      restore: ([state]: State) => state,
    }),
  },
  "a first queue": { to: build({ version: 2, emits: [Mails] }, takeAnd(mail)) },
  "a second queue, an idempotency key and `onTimer`": {
    from: build({ emits: [Mails] }, takeAnd(mail)),
    to: build(
      { version: 2, emits: [Audits, Mails], onTimer: (take: string) => ({ take }) },
      takeAnd((state, guest, context) => [
        emit(context, Audits, guest),
        emit(context, Mails, guest, context.version < 2 ? {} : { idempotencyKey: guest }),
        remind(state, guest, context),
      ]),
    ),
  },
  "a new command for timers": {
    from: build({ onTimer: (take: string) => ({ take }) }, takeAnd(remind)),
    to: build({ onTimer: (book: string) => ({ book }) }, { ...takeAnd(remind), book: take }),
    added: "book",
  },
  "a removed command": {
    from: build({}, { note: (state, note) => void Object.assign(state, { note }) }),
    to: build({ version: 2 }),
    retired: "note",
  },
  "a changed rule and layout in a class": { from: theatre(1), to: theatre(2) },
};

for (const [title, { from = build(), to, retired, added = "take" }] of Object.entries(CHANGES)) {
  scenario(`${title} halts no member`, async (nodes) => {
    const { start, deploy } = serviceOf(nodes, 3);
    const options = { tuning: { versionDelayMs: 3_000 } };
    const groups = [];
    for (const name of NAMES) groups.push(await start(name, from, options));
    let count = 0;
    const send = async (group: { execute(command: never): Promise<unknown> } | undefined, name = "take") => {
      await group?.execute({ [name]: `guest ${count++}` } as never).catch((error) => {
        if (error.code !== "command-rejected") throw error;
      });
      await nodes.sleep(500);
    };
    await send(groups[0], retired);
    // One member restores a snapshot, and the others replay the whole log.
    for (const group of retired === undefined ? groups.slice(0, 1) : groups) await group.compact();
    await send(groups[0]);
    for (const name of NAMES) await send(await deploy(name, to, options));
    await nodes.sleep(5_000);
    for (const name of NAMES) await send(await deploy(name, to, options), added);
    for (const name of NAMES) deepEqual(nodes.network(name).status().problems, []);
  });
}
