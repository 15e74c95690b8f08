import { badOption, checkInteger, kindOf, LIMITS } from "../../env/index.ts";
import type { Key } from "../keys.ts";
import type { Request } from "../member/access-types.ts";
import { TransactionDraft } from "../member/transaction-draft.ts";
import { asIs, encodedBytesMax } from "../member/write-helpers.ts";
import { parentsFirst } from "../queue/parents-first.ts";
import { OPERATION_TYPES, type Operation, type Precondition } from "../state/index.ts";
import type { AddJob } from "../state/queue/index.ts";
import {
  type CallContext,
  type Caller,
  checkAllowed,
  keyOfJob,
  optionsOf,
  quoted,
  type RemoteCall,
  type Step,
  type WriteStep,
} from "./calls.ts";
import type { Exposed, WriteScope } from "./exposed.ts";
import type { RemoteHost } from "./host.ts";
import { jobIdOf } from "./ids.ts";
import type { RemoteLocks } from "./locks.ts";
import { callNumberOf, checkCommandBytes } from "./sender.ts";

/** Builds the requests of single writes and of transactions. */
export class RemoteWrites {
  readonly #host: RemoteHost;
  readonly #locks: RemoteLocks;
  readonly #exposed: ReadonlyMap<unknown, Exposed>;

  constructor(host: RemoteHost, locks: RemoteLocks, exposed: ReadonlyMap<unknown, Exposed>) {
    this.#host = host;
    this.#locks = locks;
    this.#exposed = exposed;
  }

  planWrite(call: RemoteCall, context: CallContext): Step {
    const request = this.#requestOf(call, context.caller, scopeOf(context, this.#host.access.peek));
    if (request.failure === undefined) return { type: "write", index: context.index, request };
    const { failure, otherwise } = request;
    return writeStep(context, { request: { operations: [], resultOf: asIs, failure, otherwise } });
  }

  planTransaction(call: RemoteCall, context: CallContext): Step {
    const { caller } = context;
    const { checks = [], writes = [], lease, read } = optionsOf(call, 0, ["checks", "writes", "lease", "read"]);
    if (read !== undefined) return this.#planPreview(call, context);
    const locate = () => listOf("checks", checks).map((check) => this.#checkOf(check, caller));
    // This also validates the checks before a read waits for the group.
    const preconditions: Precondition[] = locate().map(({ precondition }) => precondition);
    if (listOf("writes", writes).length === 0 && lease === undefined)
      return { type: "read", isStrong: true, read: () => locate().every(({ isMet }) => isMet) };
    const fences = lease === undefined ? [] : [this.#locks.preconditionOf(lease, caller)];
    const request = this.atomicRequestOf(writes, context, [...fences, ...preconditions]);
    // The fields that an `update` keeps come from the replica, which must have the entry that the client has read.
    const isAhead = (check: Precondition): boolean => "position" in check && check.position > this.#host.group.position;
    if (request.acceptedValue !== undefined && !context.isCurrent && preconditions.some(isAhead))
      return { type: "stale" };
    return writeStep(context, { request, checks: preconditions.length && fences.length + preconditions.length });
  }

  /**
   * Plans a read that sees the writes of an open transaction. It applies nothing, and ignores their conditions, which
   * the commit checks.
   */
  #planPreview(call: RemoteCall, context: CallContext): Step {
    const { caller } = context;
    const { read, writes = [] } = optionsOf(call, 0, ["read", "writes"]);
    if (!isCall(read)) throw badOption("read", "must be a call of the form `[collection, method, key]`");
    const exposed = this.#find(caller, "read", read[0]);
    const preview = (): unknown => {
      const operations: Operation[] = [];
      const peek = this.#peekAfter(operations, caller);
      const scope = { ...scopeOf(context, peek), isRecorded: () => false };
      for (const write of callsOf(writes)) operations.push(...this.#capture(write, caller, scope).request.operations);
      return exposed.preview(read, peek);
    };
    const idempotencyKeyIn = exposed.methods.queue && (({ value }: { value: object | undefined }) => keyOfJob(value));
    return { type: "read", read: preview, idempotencyKeyIn };
  }

  /**
   * Joins writes into one request.
   *
   * @param first - the preconditions that precede their own
   */
  atomicRequestOf(writes: unknown, context: CallContext, first: readonly Precondition[]): Request<unknown> {
    const operations: Operation[] = [];
    const preconditions = [...first];
    const scope = scopeOf(context, this.#peekAfter(operations, context.caller));
    const written = new Map<string, Set<Key | undefined>>();
    let failure: Request<unknown>["failure"];
    let bytes = 0;
    let acceptedValue: Request<unknown>["acceptedValue"];
    const calls = callsOf(writes);
    for (const call of calls) {
      const request = this.#requestOf(call, context.caller, scope);
      if (calls.length === 1) acceptedValue = request.acceptedValue;
      if (request.isTake === true && call[1] !== "splice")
        throw badOption("writes", `cannot include \`${call[1]}\`, because the removed item would be lost`);
      failure ??= request.failure;
      if (request.failure !== undefined) continue;
      for (const precondition of request.preconditions ?? [])
        preconditions.push(checkNotWritten(precondition, written.get(precondition.collection)));
      for (const operation of request.operations) {
        const keys = written.get(operation.collection) ?? new Set();
        written.set(operation.collection, keys.add(OPERATION_TYPES.of(operation).keyOf(operation)));
        operations.push(operation);
        bytes = checkCommandBytes(bytes + encodedBytesMax(operation));
      }
    }
    return { operations: parentsFirst(operations), preconditions, failure, acceptedValue, resultOf: () => true };
  }

  /** Validates a write, and checks the caller's access to every collection that its operations name. */
  #capture(call: RemoteCall, caller: Caller, scope: WriteScope): ReturnType<Exposed["capture"]> {
    const exposed = this.#find(caller, "write", call[0]);
    exposed.checkNeeds(caller, call[1], "write");
    const captured = exposed.capture(call, scope);
    for (const { job } of captured.request.operations as readonly Partial<AddJob>[])
      if (job !== undefined) for (const { queue } of job.after) this.#find(caller, "read", queue);
    return captured;
  }

  #requestOf(call: RemoteCall, caller: Caller, scope: WriteScope): Request<unknown> {
    const { request, lease } = this.#capture(call, caller, scope);
    if (lease === undefined) return request;
    return { ...request, preconditions: [this.#locks.preconditionOf(lease, caller), ...(request.preconditions ?? [])] };
  }

  #checkOf(check: unknown, caller: Caller): { readonly precondition: Precondition; readonly isMet: boolean } {
    if (!Array.isArray(check) || check.length !== 3)
      throw badOption("checks", "must hold checks of the form `[collection, key, position]`");
    const exposed = this.#find(caller, "read", check[0]);
    const position = checkInteger("position", check[2], 0);
    const found = exposed.locate(check[1]);
    return {
      precondition: { type: "key", collection: exposed.name, key: found.key, position },
      isMet: found.position === position,
    };
  }

  /**
   * The state after a transaction's earlier writes, for a preview, and for the schema that checks the sum of an
   * `increment`.
   */
  #peekAfter(operations: readonly Operation[], caller: Caller): WriteScope["peek"] {
    let draft: TransactionDraft | undefined;
    let count = 0;
    return (name) => {
      draft ??= new TransactionDraft(
        this.#host.stateFor(caller),
        OPERATION_TYPES,
        this.#host.timeMs,
        this.#host.access.readWallMs(),
      );
      while (count < operations.length) {
        try {
          draft.write(operations[count++] as Operation);
        } catch {
          // The replica may be stale, so the group decides whether this operation is rejected.
        }
      }
      return draft.find(name);
    };
  }

  #find({ grant }: Caller, need: "read" | "write", name: unknown): Exposed {
    return checkAllowed(grant, need, name, this.#exposed.get(name));
  }
}

export function isCall(call: unknown): call is RemoteCall {
  return Array.isArray(call) && typeof call[0] === "string" && typeof call[1] === "string";
}

/** A failure that was found on the replica counts only if the replica is current. */
export function writeStep({ index, isCurrent }: CallContext, step: Omit<WriteStep, "type" | "index">): Step {
  return step.request.failure === undefined || isCurrent ? { type: "write", index, ...step } : { type: "stale" };
}

function scopeOf({ caller, index }: CallContext, peek: WriteScope["peek"]): WriteScope {
  let jobs = 0;
  return {
    peek,
    newJobId: () => caller.session && jobIdOf(caller.session, callNumberOf(caller, index), jobs++),
    isRecorded: () => caller.seq !== undefined,
  };
}

/**
 * The group checks all preconditions before it applies any operation, so a precondition cannot depend on an earlier
 * one.
 */
function checkNotWritten(precondition: Precondition, keys: ReadonlySet<Key | undefined> | undefined): Precondition {
  if (precondition.type === "lease" || keys === undefined) return precondition;
  if (precondition.type === "key" && !keys.has(precondition.key) && !keys.has(undefined)) return precondition;
  throw badOption(
    "ifPosition",
    `cannot follow a write to the same part of ${quoted(precondition.collection)} in one transaction`,
  );
}

function callsOf(writes: unknown): readonly RemoteCall[] {
  const calls = listOf("writes", writes);
  if (calls.every(isCall)) return calls;
  throw badOption("writes", "must hold calls of the form `[collection, method, ...arguments]`");
}

function listOf(option: string, list: unknown): readonly unknown[] {
  if (!Array.isArray(list)) throw badOption(option, `must be an array, got ${kindOf(list)}`);
  const max = LIMITS.remoteTransactionStepsMax;
  if (list.length > max)
    throw badOption(option, `may have at most ${max} items, got ${list.length}: split the transaction`);
  return list;
}
