import { backoffMs, badOption, kindOf, type Random, Rejection } from "../../env/index.ts";
import { type Refused, refusalError } from "../member/rejection-errors.ts";
import { durationOf } from "../queue/options.ts";
import { storedFailure, storedResult, TIMED_OUT } from "../queue/outcome-codec.ts";
import type { Operation } from "../state/index.ts";
import {
  type AttemptOutcome,
  finishJob,
  HANDED_BACK,
  JOB_BACKOFF,
  type JobRecord,
  lossOf,
  queueIn,
  saveJob,
  workInQueue,
} from "../state/queue/index.ts";
import { type CallContext, flagOf, notAllowed, optionsOf, type RemoteCall, type Step } from "./calls.ts";
import type { AnyView } from "./exposed.ts";
import type { RemoteHost } from "./host.ts";
import { workerIdOf } from "./ids.ts";
import { decodeJobLease } from "./job-leases.ts";
import type { RemoteSender } from "./sender.ts";
import { type RemoteWrites, writeStep } from "./writes.ts";

export const ATTEMPT_CALLS = {
  save: ["result", "writes"],
  finish: ["result", "writes", "keepsSlot"],
  fail: ["message", "stack", "code", "status", "reason", "data", "delayMs", "postpone", "isTimeout", "keepsSlot"],
};

type Parts = Readonly<{ host: RemoteHost; sender: RemoteSender; writes: RemoteWrites }>;

/**
 * Plans a remote worker's `save`, `finish` or `fail`. With `keepsSlot`, the handler still runs, and a later `fail`
 * frees its slot.
 */
export function planAttemptCall({ host, sender, writes }: Parts, call: RemoteCall, context: CallContext): Step {
  const [collection, method] = call;
  const { caller } = context;
  const options = optionsOf(call, 1, ATTEMPT_CALLS[method as keyof typeof ATTEMPT_CALLS]);
  const { history, worker: name, token, index, id } = decodeJobLease(call[2]);
  const keepsSlot = flagOf("keepsSlot", options.keepsSlot);
  const state = host.stateFor(caller);
  const position = Math.min(host.member.tokenBase + token, Number.MAX_SAFE_INTEGER - 1);
  // Only a replica that has seen the job being taken knows whose it is.
  if (state.position < token && !context.isCurrent) return { type: "stale" };
  if (state.position < token || history !== host.history) {
    if (method === "fail") return { type: "read", read: () => false };
    throw refusalError({ reason: "lease-lost", data: position }, collection);
  }
  const worker = workerIdOf(caller.grant.id, name);
  const queue = queueIn(state, collection);
  const job = queue?.entries.get(id);
  if (job?.isRunningAs(token) === true && queue?.slot(worker, token, index)?.id !== id)
    throw notAllowed("this job was taken with a different grant");
  const report = (outcome?: AttemptOutcome): Operation => {
    const slotsMax = queue?.worker(worker)?.slotsMax ?? 0;
    return workInQueue(collection, {
      worker,
      reports: [{ token, index, outcome, keepsSlot }],
      step: "renew",
      slotsMax,
    });
  };
  const onLeaseLost = async (): Promise<void> => {
    // The lease may be that of a lock which fences one of the writes.
    const isRunning = queueIn(host.stateFor(caller), collection)?.entries.get(id)?.isRunningAs(token);
    if (isRunning !== true && !keepsSlot) await sender.sendRepeatable(caller, [report()]);
  };
  const request = writes.atomicRequestOf(options.writes ?? [], context, [
    { type: "lease", collection, key: id, position, number: token },
  ]);
  if (method === "fail") {
    const operations = [report(failureOf(options, job, host.env.random))];
    const resultOfRefusal = (refused: Refused): false => {
      if (refused.reason === "lease-lost") return false;
      throw refusalError(refused, collection);
    };
    return writeStep(context, { request: { ...request, operations, resultOfRefusal }, onLeaseLost });
  }
  if (method === "save") {
    const operations = [
      ...request.operations,
      saveJob(collection, id, token, storedResult("progress", options.result)),
    ];
    return writeStep(context, { request: { ...request, operations }, checks: 0 });
  }
  const result = storedResult("result", options.result);
  // A plain report needs no room, so a full group can still drain.
  const operations =
    request.operations.length === 0
      ? [report({ type: "done", result })]
      : [...request.operations, finishJob(collection, id, token, result), report()];
  return writeStep(context, { request: { ...request, operations }, checks: 0, onLeaseLost });
}

function failureOf(options: Readonly<AnyView>, job: JobRecord | undefined, random: Random): AttemptOutcome {
  const givenMs = options.delayMs === undefined ? undefined : durationOf("delayMs", options.delayMs);
  if (flagOf("postpone", options.postpone))
    return givenMs === undefined ? HANDED_BACK : { type: "postponed", delayMs: givenMs };
  // A handler that still runs has thrown nothing, so the code is that of its signal.
  if (options.keepsSlot === true && options.code === "lease-lost" && job !== undefined) return lossOf(job);
  const [reason, message, stack] = ["reason", "message", "stack"].map((name) => optionalText(name, options[name]));
  const { data, code, status } = options;
  const error = Object.assign(reason === undefined ? new Error(message) : new Rejection(reason, data), {
    stack,
    code,
    status,
  });
  return {
    type: "failed",
    failure: flagOf("isTimeout", options.isTimeout) ? TIMED_OUT : storedFailure(error, "", message),
    delayMs: job?.extras?.backoffMs ?? givenMs ?? backoffMs(job?.attempts || 1, JOB_BACKOFF, random),
    isFinal: reason !== undefined,
  };
}

function optionalText(option: string, text: unknown): string | undefined {
  if (text === undefined || typeof text === "string") return text;
  throw badOption(option, `must be a string, got ${kindOf(text)}`);
}
