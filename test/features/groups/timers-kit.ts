import {
  type ApplyContext,
  cancelTimer,
  defineClassMachine,
  defineMachine,
  emit,
  type Group,
  Rejection,
  setTimer,
} from "../../../src/index.ts";
import { Mails } from "./outbox-kit.ts";

export interface AlarmOptions {
  /** Version 1 has no timers. */
  version?: number;
  clock?: "pausing";
  /** Added to the time of each timer. */
  extraMs?: number;
  /** The command of a timer whose id starts with `bug` no longer throws. */
  isFixed?: boolean;
  /** Adds the command `chime`, to which the timers whose id starts with `new` lead. */
  hasChime?: boolean;
  maxOutboxBytes?: number;
}

/** Records each timer that fires, and how late it is. */
export function alarms({
  version = 2,
  clock,
  extraMs = 0,
  isFixed = false,
  hasChime = false,
  maxOutboxBytes,
}: AlarmOptions = {}) {
  const commandOf = (id: string) => {
    if (hasChime && id.startsWith("new")) return { chime: id } as never;
    return { ring: id.startsWith("invalid") ? (Symbol() as never) : id };
  };
  const chime = ({ rung }: { rung: object[] }, id: string) => void rung.push({ id, lateMs: 0 });
  return defineMachine("alarms", {
    version,
    clock,
    emits: [Mails],
    maxOutboxBytes,
    onTimer: version < 2 ? undefined : commandOf,
    state: () => ({ times: new Map<string, number>(), rung: [] as { id: string; lateMs: number }[] }),
    commands: {
      set({ times }, [id, inMs]: readonly [string, number], context: ApplyContext) {
        times.set(id, context.timeMs + inMs);
        return version >= 2 && setTimer(context, id, context.timeMs + inMs + extraMs);
      },
      cancel: (_state, id: string, context: ApplyContext) => void (version >= 2 && cancelTimer(context, id)),
      ring({ times, rung }, id: string, context: ApplyContext) {
        if (id.startsWith("rejected")) throw new Rejection("too-late");
        rung.push({ id, lateMs: context.timeMs - (times.get(id) as number) });
        if (id.startsWith("bug") && !isFixed) throw new Error("a bug");
        cancelTimer(context, `after ${id}`);
      },
      ...((hasChime ? { chime } : {}) as object),
      backfill({ times }, _: undefined, context: ApplyContext) {
        for (const [id, atMs] of times) setTimer(context, id, atMs);
      },
      mail: (_state, text: string, context: ApplyContext) => emit(context, Mails, text),
    },
    queries: { rung: ({ rung }) => rung, count: ({ rung }) => rung.length },
  });
}
export type Alarms = Group<ReturnType<typeof alarms>>;

export async function rungOn(group: Alarms): Promise<string[]> {
  return (await group.query("rung")).result.map(({ id }) => id);
}

/** A class that lists each command except `set`, with the id of its timer. */
export function classAlarms(typeOf: (id: string) => string, commands: string[] | "unnamed" = "unnamed") {
  const create = () => {
    let rung: string[] = [];
    return {
      apply({ type, id }: { type: string; id: string }, context: ApplyContext) {
        if (type === "set") setTimer(context, id, context.timeMs + 100);
        else rung.push(`${type} ${id}`);
      },
      query: (_query: null) => rung,
      snapshot: () => rung,
      restore(stored: Iterable<unknown>) {
        rung = [...stored] as string[];
      },
    };
  };
  return defineClassMachine("alarms", create, { commands, onTimer: (id) => ({ type: typeOf(id), id }) });
}
