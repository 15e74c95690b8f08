import { type Env, MosaikError, type Receipt, type SeededRandom } from "../../../../src/env/index.ts";
import type { Group } from "../../../../src/groups/index.ts";
import type { SimulatedNode, Simulation } from "../../../../src/sim/simulation.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { OperationEnd } from "../../linearizability/history.ts";
import type { Builds } from "./builds.ts";
import type { KeyedCall, Record } from "./records.ts";
import type { PendingCalls } from "./waits.ts";
import type { Problem, workloadMachine } from "./workload-machine.ts";

export type WorkloadGroup = Group<ReturnType<typeof workloadMachine>>;
export const WORKLOAD_GROUP = "workload";
/** The timeout of one operation. */
const TIMEOUT_MS = 3_000;
const THINK_MS = { from: 10, to: 250 } as const;
/** The number of registers and lists in use at one time. Others replace them later, so that no key has too many operations to check. */
const KEYS_AT_ONCE = 3;
const KEYS_LIVE_US = 8_000_000;

export interface ClientOptions {
  readonly simulation: Simulation;
  readonly node: SimulatedNode;
  readonly id: number;
  readonly waits: PendingCalls;
  /** Returns the record of the incarnation that the node is in. Undefined if nothing can be asked yet. */
  readonly record: () => Record | undefined;
  /** Returns the members of that incarnation. Each can be asked for the outcome of a command. */
  readonly members: () => readonly SimulatedNode[];
  /** True while no client should start an operation. */
  readonly isHushed?: (() => boolean) | undefined;
  /** Draws the flaws of the client's commands. */
  readonly builds?: Builds | undefined;
}

/** One try of a command, and the callbacks for its outcome. A client may try a command several times. */
interface Attempt {
  readonly end: OperationEnd;
  readonly call: Promise<unknown>;
}

/**
 * A client of one node, until the node's process ends. It calls, waits, thinks, and calls again, on the node's own clock. If the node dies, the
 * client ends, too, and its last operation stays open.
 */
export class Client {
  readonly #simulation: Simulation;
  readonly #node: SimulatedNode;
  readonly #id: number;
  readonly #waits: PendingCalls;
  readonly #record: () => Record | undefined;
  readonly #members: () => readonly SimulatedNode[];
  readonly #builds: Builds | undefined;
  readonly #isHushed: (() => boolean) | undefined;
  readonly #random: SeededRandom;
  readonly #life: number;
  /** The environment of that process. Its timers do not fire in the next process, where this group handle is dead. */
  readonly #env: Env;
  readonly #group: WorkloadGroup;
  #sequence = 0;
  #isStopped = false;
  #isIdle = true;

  constructor(options: ClientOptions) {
    this.#simulation = options.simulation;
    this.#node = options.node;
    this.#id = options.id;
    this.#waits = options.waits;
    this.#record = options.record;
    this.#members = options.members;
    this.#builds = options.builds;
    this.#isHushed = options.isHushed;
    this.#random = options.simulation.random.fork(`client/${options.id}`);
    this.#life = options.node.machine.life;
    this.#env = options.node.machine.env;
    this.#group = options.node.group(WORKLOAD_GROUP);
  }

  start(): void {
    this.#think();
  }

  /** Ends the client after its present operation. */
  stop(): void {
    this.#isStopped = true;
  }

  /** True if the client waits for nothing: it was stopped and its last operation ended, or its node died. */
  get isDone(): boolean {
    return this.#node.machine.life !== this.#life || (this.#isStopped && this.#isIdle);
  }

  #think(): void {
    this.#env.after(this.#random.between(THINK_MS.from, THINK_MS.to), () => {
      if (this.#isStopped || this.#group.state === "closed") {
        this.#isStopped = true;
        return;
      }
      const record = this.#record();
      if (record === undefined || this.#isHushed?.() === true) return this.#think();
      this.#isIdle = false;
      this.#operate(record).then(
        () => {
          this.#isIdle = true;
          this.#think();
        },
        (cause: unknown) => this.#simulation.world.fail(cause),
      );
    });
  }

  #operate(record: Record): Promise<void> {
    const key =
      this.#random.below(KEYS_AT_ONCE) + KEYS_AT_ONCE * Math.floor(this.#simulation.world.nowUs / KEYS_LIVE_US);
    if (this.#builds?.keepsKeys === true && this.#random.chance(1, 3)) return this.#countWithKey(record);
    const dice = this.#random.below(100);
    if (dice < 25) return this.#read(record, `r${key}`, "register");
    if (dice < 40) return this.#read(record, `l${key}`, "list");
    if (dice < 55) return this.#write(record, `r${key}`);
    if (dice < 70) return this.#cas(record, `r${key}`);
    if (dice < 85) return this.#append(record, `l${key}`);
    return this.#count(record);
  }

  async #read(record: Record, key: string, query: "register" | "list"): Promise<void> {
    const end = record.history.begin(this.#id, "read", key);
    const call = { [query]: key } as { register: string } | { list: string };
    await this.#settle(record, this.#group.query(call, { timeoutMs: TIMEOUT_MS }), end, ({ result }) => result, true);
  }

  #write(record: Record, key: string): Promise<void> {
    const value = this.#unique();
    return this.#insist(record, (problem) => ({
      end: record.history.begin(this.#id, "write", key, value),
      call: this.#group.execute({ write: { key, value, problem } }, { timeoutMs: TIMEOUT_MS }),
    }));
  }

  /** Compares with the value that it just read, or with `null` if the read was refused. */
  async #cas(record: Record, key: string): Promise<void> {
    const next = this.#unique();
    const { result } = await this.#group.query({ register: key }, { consistency: "weak" }).catch(ignoreRefusal);
    const input = { expected: result as number | null, new: next };
    const end = record.history.begin(this.#id, "cas", key, input);
    const call = this.#group.execute({ cas: { key, ...input } }, { timeoutMs: TIMEOUT_MS });
    await this.#settle(record, call, end, (done) => done.result);
  }

  #append(record: Record, key: string): Promise<void> {
    const element = this.#unique();
    return this.#insist(record, (problem) => ({
      end: record.history.begin(this.#id, "append", key, element),
      call: this.#group.execute({ append: { key, element, problem } }, { timeoutMs: TIMEOUT_MS }),
    }));
  }

  #count(record: Record): Promise<void> {
    const id = `${this.#id}-${this.#unique()}`;
    const { acknowledged, unknown } = record.ledger;
    const end = (problem: Problem | undefined): OperationEnd => ({
      ok: () => {
        if (this.#builds?.isPromised(problem) === false) return;
        unknown.delete(id);
        acknowledged.add(id);
      },
      fail: () => unknown.delete(id),
      unknown: () => {},
    });
    const call = (problem: Problem | undefined): Attempt => {
      unknown.add(id);
      return { end: end(problem), call: this.#group.execute({ count: { id, problem } }, { timeoutMs: TIMEOUT_MS }) };
    };
    return this.#insist(record, call, { isCounted: true });
  }

  /** Makes a new keyed call, or repeats one of any client, which may be old, in flight, or of unknown outcome. */
  async #countWithKey(record: Record): Promise<void> {
    const { keyed, acknowledged, unknown } = record.ledger;
    const isRepeat = keyed.length > 0 && this.#random.chance(2, 3);
    const entry: KeyedCall = isRepeat
      ? this.#random.pick(this.#random.chance(1, 2) ? keyed : keyed.slice(-3))
      : { id: `${this.#id}-${this.#unique()}`, problem: this.#builds?.drawFlaw(this.#random, true), arrivals: 0 };
    const { id, problem } = entry;
    // A command that may throw runs again until it has succeeded, and the disputes of a run are limited.
    if (!isRepeat && problem === undefined) keyed.push(entry);
    const wasAcknowledged = acknowledged.has(id);
    if (!wasAcknowledged) unknown.add(id);
    entry.arrivals++;
    const end: OperationEnd = {
      ok: (times) => {
        if (times !== 1) throw new RunViolation("exactly-once", `${this.#node.name}: key ${id} counted ${times} times`);
        if (this.#builds?.isPromised(problem) === false) return;
        if (!isRepeat && problem !== undefined) keyed.push(entry);
        unknown.delete(id);
        acknowledged.add(id);
      },
      fail: () => --entry.arrivals === 0 && unknown.delete(id),
      unknown: () => {},
    };
    const call = this.#group.execute({ count: { id, problem } }, { idempotencyKey: id, timeoutMs: TIMEOUT_MS });
    const code = await this.#settle(record, call, end, ({ result }) => result);
    const isWrong = code === "key-reused" || code === "result-unavailable" || code === "command-rejected";
    if ((isWrong && problem === undefined) || (code === "command-failed" && wasAcknowledged))
      throw new RunViolation("exactly-once", `${this.#node.name}: key ${id} got ${code} instead of its first result`);
  }

  /** Sends a command that threw once more, and at last without its flaw, as a caller may do. The command has at most one effect. */
  async #insist(
    record: Record,
    attempt: (problem: Problem | undefined) => Attempt,
    { isCounted = false } = {},
  ): Promise<void> {
    const problem = this.#builds?.drawFlaw(this.#random, isCounted);
    for (const tried of problem === undefined ? [undefined] : [problem, problem, undefined]) {
      const { end, call } = attempt(tried);
      const hasThrown = (await this.#settle(record, call, end, () => null)) === "command-failed";
      if (hasThrown && tried === undefined) this.#fail("a command failed that throws nowhere");
      if (!hasThrown || this.#isStopped || this.#random.chance(1, 4)) return;
    }
  }

  #fail(text: string): never {
    throw new RunViolation("failed-commands", `${this.#node.name}: ${text}`);
  }

  async #settle<T>(
    { ledger }: Record,
    call: Promise<T>,
    end: OperationEnd,
    output: (value: T) => unknown,
    isRead = false,
  ): Promise<MosaikError["code"] | undefined> {
    try {
      end.ok(output(await this.#waits.watch(this.#node, isRead ? "query" : "execute", call)));
      ledger.ok++;
      return undefined;
    } catch (error) {
      if (error instanceof RunViolation) throw error;
      if (!MosaikError.is(error)) throw new RunViolation("no-bug", `an operation threw ${error}`, error);
      if (!isRead && MosaikError.is(error, "outcome-unknown") && this.#random.chance(1, 2)) {
        await this.#ask(error.details.receipt, end);
      } else if (!isRead && (error.outcome === "unknown" || error.outcome === "applied")) {
        end.unknown();
      } else {
        // No effect was possible, even if the error has no `outcome`. If that is wrong, the check of the history finds it.
        end.fail();
        ledger.notApplied++;
        // Clients send only commands that every release has.
        if (error.code === "command-unsupported")
          throw new RunViolation("deploys", `${this.#node.name}: ${error.message}`);
        if (error.code === "command-failed") this.#simulation.faults.count("throw");
      }
      return error.code;
    }
  }

  /** Asks any member for the outcome of a command. The answer is believed, and the history and the counts show whether it was true. */
  async #ask(receipt: Receipt, end: OperationEnd): Promise<void> {
    const nodes = this.#members();
    if (nodes.length === 0) return end.unknown();
    const node = this.#random.pick(nodes);
    const group: WorkloadGroup = node.group(WORKLOAD_GROUP);
    const asked = group.outcomeOf(receipt, { timeoutMs: TIMEOUT_MS });
    const answer = await this.#waits.outcome(node, "outcomeOf", asked);
    // Other members than the sender do not know the result of an applied command. Only compare-and-set has a result to tell.
    if (answer !== undefined && answer.value === undefined) end.fail();
    else end.unknown();
  }

  #unique(): number {
    return this.#id * 1_000_000 + this.#sequence++;
  }
}

function ignoreRefusal(error: unknown): { readonly result: null } {
  if (MosaikError.is(error)) return { result: null };
  throw error;
}
