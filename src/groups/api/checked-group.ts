import {
  allowUnhandled,
  badOption,
  bindMethods,
  checkCallOptions,
  checkWait,
  type Deadline,
  kindOf,
  type MosaikError,
  nearestName,
  type Options,
  type Receipt,
  requireCalls,
  type Subscription,
  showAs,
  type Wait,
  waitForClose,
  wrongCall,
} from "../../env/index.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import type { MemberOptions } from "../context/index.ts";
import type {
  AnyMachine,
  Applied,
  CommandOf,
  CommandResult,
  CommandResults,
  Positioned,
  QueryOf,
  QueryResult,
} from "../machine/index.ts";
import type { GroupMember, Reset } from "../member/index.ts";
import { GroupHandle } from "./group.ts";
import type { Consistency, GroupWhen, RecoverOptions } from "./types.ts";

type Work = (leadership: { readonly term: number; readonly signal: AbortSignal }) => void | Promise<void>;
type QueryOptions = Deadline & Options<{ consistency: Consistency }>;

const WAIT = ["signal"];
const CALL = [...WAIT, "timeoutMs"];
const QUERY = [...CALL, "consistency"];
/** Property names that other libraries probe for. An object with `then`, for example, would be mistaken for a promise. */
const TELLING = ["then", "toJSON", "toString", "valueOf", "inspect", "nodeType", "asymmetricMatch"];

/** The handle that `join` returns. It validates arguments for JavaScript callers, and its errors show the correct call. */
export class CheckedGroup<M extends AnyMachine> extends GroupHandle<M> {
  readonly #spreading: GroupMember["spreading"];

  constructor(
    member: GroupMember,
    options: MemberOptions,
    timeoutMs: number,
    release: () => Promise<void>,
    machine: M,
  ) {
    super(member, options, timeoutMs, release);
    this.#spreading = member.spreading;
    Object.assign(this, { when: requireCalls(checkedWhen(this.when)) });
    bindMethods(this);
    showAs(this, () => {
      const { name, state, isLeader, leader, position, voters, votersConnected } = this;
      return { name, state, isLeader, leader, position, voters, votersConnected };
    });
    this.#answer("execute", "command", machine.commands);
    this.#answer("query", "query", machine.queries);
  }

  override execute<const X extends CommandOf<M>>(
    command: X,
    options?: Deadline,
    ...more: readonly unknown[]
  ): Promise<Positioned<CommandResult<M, X>>> {
    const mistake = options === undefined ? undefined : mistakeIn("execute", command, options, CALL, more);
    return mistake === undefined ? super.execute(command, options) : Promise.reject(mistake);
  }

  override executeMany<const X extends readonly CommandOf<M>[]>(
    commands: X,
    options?: Deadline,
  ): Promise<Positioned<CommandResults<M, X>>> {
    const mistake = mistakeInMany("executeMany", commands, options);
    return mistake === undefined ? super.executeMany(commands, options) : Promise.reject(mistake);
  }

  override feed(command: CommandOf<M>, options?: Deadline, ...more: readonly unknown[]): Promise<Positioned<void>> {
    const mistake = options === undefined ? undefined : mistakeIn("feed", command, options, CALL, more);
    return mistake === undefined ? super.feed(command, options) : Promise.reject(mistake);
  }

  override feedMany(commands: readonly CommandOf<M>[], options?: Deadline): Promise<Positioned<void>> {
    const mistake = mistakeInMany("feedMany", commands, options);
    return mistake === undefined ? super.feedMany(commands, options) : Promise.reject(mistake);
  }

  override query<const X extends QueryOf<M>>(
    query: X,
    options?: QueryOptions,
    ...more: readonly unknown[]
  ): Promise<Positioned<QueryResult<M, X>>> {
    const mistake = options === undefined ? undefined : mistakeIn("query", query, options, QUERY, more);
    return mistake === undefined ? super.query(query, options) : Promise.reject(mistake);
  }

  override outcomeOf(receipt: Receipt, options?: Deadline): Promise<Positioned<unknown> | undefined> {
    return checked(options, CALL, () => super.outcomeOf(receipt, options));
  }

  override watch(options?: Wait): Subscription<Applied<M> | Reset> {
    checkCallOptions(options, WAIT);
    return super.watch(options);
  }

  override whileLeader(work: Work, options?: Wait): Promise<void> {
    return checked(options, WAIT, () => {
      // Otherwise the mistake would only surface when this node first becomes leader, perhaps months later.
      if (typeof work !== "function") throw badOption("work", `must be a function, got ${kindOf(work)}`);
      return this.#spreading.holdDuring(() => super.whileLeader(work, options));
    });
  }

  override transferLeadership(to?: PeerId, options?: Wait): Promise<void> {
    return checked(options, WAIT, () => {
      checkPeer("to", to);
      return super.transferLeadership(to, options);
    });
  }

  override removeVoter(voter: PeerId, options?: Wait): Promise<void> {
    return checked(options, WAIT, () => {
      if (voter === undefined)
        throw badOption("voter", "is missing: call `removeVoter(peer)` with the ID of the lost peer");
      checkPeer("voter", voter);
      return super.removeVoter(voter, options);
    });
  }

  override recover(options: RecoverOptions): Promise<void> {
    return checked(options, [...WAIT, "acceptDataLoss", "force"], () => super.recover(options ?? {}));
  }

  override leave(options?: Wait): Promise<void> {
    return checked(options, WAIT, () => super.leave(options));
  }

  override close(options?: Wait): Promise<void> {
    return allowUnhandled(waitForClose(super.close(), options), options?.signal);
  }

  override export(options?: Wait): AsyncGenerator<Uint8Array, void, void> {
    checkCallOptions(options, WAIT);
    return super.export(options);
  }

  /** Suggests the correct call for `group.add(1)`, a style that other client libraries use. */
  #answer(method: "execute" | "query", what: string, handlers: object): void {
    for (const name of Object.keys(handlers)) {
      if (name in this || TELLING.includes(name)) continue;
      const value = (): never => {
        throw wrongCall(name, `\`${name}\` is a ${what}: write \`group.${method}({ ${name}: ... })\``);
      };
      Object.defineProperty(this, name, { value, enumerable: false, configurable: true, writable: true });
    }
  }
}

/** Validates the options, then starts the method synchronously. All errors become rejections. */
function checked<T>(options: Wait | undefined, known: readonly string[], work: () => Promise<T>): Promise<T> {
  const begun = (async () => {
    checkCallOptions(options, known);
    return work();
  })();
  return allowUnhandled(begun, options?.signal);
}

function mistakeIn(
  method: "execute" | "feed" | "query",
  value: unknown,
  options: unknown,
  known: readonly string[],
  more: readonly unknown[],
): MosaikError | undefined {
  // `commands.map(group.execute, group)` passes an index and the array too.
  if (more.length > 0) return undefined;
  if (!isOptions(options, typeof value === "string"))
    return wrongCall("options", adviceOnSecond(method, value, options));
  return caught(() => {
    checkCallOptions(options, known);
    if (method === "query") checkConsistency((options as QueryOptions).consistency);
  });
}

/** True for an options object. @param isNamed - the first argument is a name, so the second may be meant as its input */
function isOptions(options: unknown, isNamed: boolean): boolean {
  if (typeof options !== "object" || options === null || Array.isArray(options)) return false;
  if (!isNamed) return true;
  const fields = Object.keys(options);
  // Applications pass one object to several calls, so unknown fields are allowed next to known ones.
  return fields.length === 0 || fields.some((field) => QUERY.includes(field) || isNearlyOption(field));
}

function isNearlyOption(field: string): boolean {
  return nearestName(field, QUERY) !== undefined;
}

/** The hint for a call whose second argument is not an options object. */
function adviceOnSecond(method: string, value: unknown, options: unknown): string {
  if (typeof options === "function") return `callbacks are not supported: write \`await group.${method}(...)\``;
  if (options === "weak" || options === "strong") return `write \`{ consistency: "${options}" }\``;
  if (typeof value === "string")
    return `pass the name and its input as one object: write \`${method}({ ${value}: ... })\``;
  if (typeof options === "number") return `pass a timeout as \`{ timeoutMs: ${options} }\``;
  return `options must be an object such as \`{ timeoutMs: 5_000 }\`, got ${kindOf(options)}`;
}

function mistakeInMany(
  method: "executeMany" | "feedMany",
  commands: unknown,
  options: unknown,
): MosaikError | undefined {
  // A value without a length would look like an empty list and be dropped silently.
  if (!Array.isArray(commands)) {
    return wrongCall("commands", `\`${method}\` needs an array, got ${kindOf(commands)}: write \`${method}([...])\``);
  }
  return options === undefined ? undefined : caught(() => checkCallOptions(options, CALL));
}

function caught(check: () => void): MosaikError | undefined {
  try {
    check();
    return undefined;
  } catch (cause) {
    return cause as MosaikError;
  }
}

function checkConsistency(consistency: unknown): void {
  if (consistency === undefined || consistency === "strong" || consistency === "weak") return;
  const position = (consistency as { readonly atLeast?: unknown } | null)?.atLeast;
  if (Number.isSafeInteger(position) && (position as number) >= 0) return;
  const found = position === undefined ? kindOf(consistency) : `${kindOf(position)} for \`atLeast\``;
  const meant = typeof consistency === "string" ? nearestName(consistency, ["strong", "weak"]) : undefined;
  const advice = meant === undefined ? "" : `; did you mean \`${meant}\`?`;
  throw badOption("consistency", `must be \`strong\`, \`weak\` or \`{ atLeast: position }\`, got ${found}${advice}`);
}

/** Validates the arguments of `when`, because waiting for something impossible would hang forever. */
function checkedWhen(when: GroupWhen): GroupWhen {
  const names = Object.keys(when) as (keyof GroupWhen)[];
  const entries = names.map((name) => {
    const wait = when[name] as (...values: unknown[]) => Promise<unknown>;
    if (name === "leaderIs" || name === "reaches") {
      const check = name === "leaderIs" ? checkPeer : checkPosition;
      return [
        name,
        (value: unknown, options?: Wait) =>
          checked(options, WAIT, () => {
            checkWait(options);
            check(name, value);
            return wait(value, options);
          }),
      ];
    }
    return [
      name,
      (options?: Wait) =>
        checked(options, WAIT, () => {
          checkWait(options);
          return wait(options);
        }),
    ];
  });
  return Object.fromEntries(entries) as GroupWhen;
}

function checkPeer(option: string, peer: unknown): void {
  if (peer === undefined || UniqueId.is(peer)) return;
  const isWait = typeof peer === "object" && peer !== null && "signal" in peer;
  const fix = isWait ? "; options are the second argument: `(undefined, { signal })`" : "";
  throw badOption(option, `must be a peer ID (64 hex digits), got ${kindOf(peer)}${fix}`);
}

function checkPosition(option: string, position: unknown): void {
  if (Number.isFinite(Number(position)) && typeof position !== "object") return;
  throw badOption(option, `must be a \`position\` returned by \`execute\`, got ${kindOf(position)}`);
}
