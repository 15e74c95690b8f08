import type { JobSearch } from "../../collections/index.ts";
import { LIMITS } from "../../env/index.ts";
import type { CollectionReader, QueueReport, ReadCollection, ReadItem, storedValue } from "../../inspection/index.ts";
import { CliFailure, EXIT, jsonText, oneLine, wrongUsage } from "../../terminal/index.ts";
import { tagged } from "../../typed-json/index.ts";
import type { CliCall } from "../cli-command.ts";
import { inspectNetwork } from "../inspect-network.ts";
import { readFailureOf } from "./get.ts";
import type { JobsOptions } from "./jobs.ts";
import { JOB_COLUMNS, lengthOf, queueTable, table } from "./status-text.ts";

/** The timeout for the remaining nodes once one has answered. */
const GRACE_MS = 500;
/** All states together must fit in one response. */
const LIMIT_MAX = 500;
/** Longer values and messages are cut in a table. */
const CELL_LENGTH_MAX = 48;
const LABEL_WIDTH = 13;

type JobsCall = CliCall<JobsOptions>;
type ShownJob = ReturnType<typeof shownJob>;

interface Reading {
  readonly hasCodec: boolean;
  readonly isTyped: boolean;
  readonly decode: typeof storedValue;
  readonly nameOf: (id: string) => string;
}

interface ReadQueue {
  readonly queue: QueueReport;
  readonly content: ReadCollection;
  readonly jobs: readonly ShownJob[];
}

export async function listJobs(call: JobsCall, group: string, name: string): Promise<number> {
  const { values, output } = call;
  const state = stateIn(values.state);
  const filters = await filtersIn(values, group, name);
  const isPaged = state !== undefined || filters !== undefined;
  if (!isPaged && values.offset !== undefined)
    throw wrongUsage("`--offset` requires `--state`, `--key` or `--idempotency-key`");
  const offset = integerOf("offset", values.offset, 0, 0, 2 ** 32);
  const limit = integerOf("limit", values.limit, isPaged ? 20 : 5, 1, LIMIT_MAX);
  const { queue, content, jobs } = await (filters === undefined
    ? readQueue(call, group, name, { key: undefined, page: { state: state ?? "", offset, limit } })
    : readQueue(call, group, name, { key: undefined, search: { ...filters, state, offset, limit } }));
  const { matched } = content;
  const total = matched ?? (state === undefined ? content.size : queue.counts[state]);
  const left = Math.max(0, total - offset - jobs.length);
  const nextOffset = !isPaged || left === 0 ? undefined : offset + jobs.length;
  const tables = [queueTable([{ ...queue, name: `${group}/${name}` }])];
  const nowMs = Date.now();
  const rows = jobs.map((job) => rowOf(job, nowMs));
  if (rows.length > 0) tables.push(table([["ID", "STATE", "WHEN", "ATTEMPTS", "VALUE", "FAILURE"], ...rows]));
  if (matched === 0) tables.push("no job matches. Ended jobs are only kept for a while");
  output.print({ ...queue, jobs, matched, nextOffset }, tables.join("\n\n"));
  const next = nextOffset === undefined ? "`--state` to page through one state" : `\`--offset ${nextOffset}\``;
  if (left > 0 && !output.isJson) output.note(`${left} more ${left === 1 ? "job" : "jobs"}: pass ${next}`);
  return EXIT.done;
}

/** Reads `--key` and `--idempotency-key`. A name may look like a hash, so such a text is searched as both. */
async function filtersIn(
  { key, "idempotency-key": text }: JobsCall["values"],
  group: string,
  queue: string,
): Promise<Pick<JobSearch, "key" | "hashOfName" | "hash"> | undefined> {
  const max = LIMITS.collectionKeyBytesMax;
  for (const [option, given] of Object.entries({ key, "idempotency-key": text })) {
    const bytes = Buffer.byteLength(given ?? " ");
    if (bytes === 0 || bytes > max) throw wrongUsage(`\`--${option}\` must have 1 to ${max} bytes, got ${bytes}`);
  }
  if (text === undefined) return key === undefined ? undefined : { key };
  const { idempotencyKeyOfName } = await import("../../collections/index.ts");
  const hash = /^[0-9a-f]{32}$/i.test(text) ? text.toLowerCase() : undefined;
  return { key, hashOfName: idempotencyKeyOfName(group, queue, text), hash };
}

export async function listSchedules(call: JobsCall, group: string, name: string): Promise<number> {
  const { values, output } = call;
  const offset = integerOf("offset", values.offset, 0, 0, 2 ** 32);
  const limit = integerOf("limit", values.limit, 20, 1, LIMIT_MAX);
  const { content } = await readQueue(call, group, name, {
    key: undefined,
    page: { state: "schedules", offset, limit },
  });
  const schedules = content.items.map(({ key, lastAtMs = 0 }) => ({ id: String(key), lastAtMs }));
  const left = Math.max(0, (content.schedules ?? 0) - offset - schedules.length);
  const nextOffset = left === 0 ? undefined : offset + schedules.length;
  const rows = schedules.map(({ id, lastAtMs }) => [id, new Date(lastAtMs).toJSON() ?? String(lastAtMs)]);
  output.print({ schedules, nextOffset }, rows.length === 0 ? "no schedules" : table([["ID", "LAST TIME"], ...rows]));
  if (left > 0 && !output.isJson) output.note(`${left} more: pass \`--offset ${nextOffset}\``);
  return EXIT.done;
}

/** A member that has just started does not know the name of a worker that has stopped. */
function namesWorkers({ items }: ReadCollection): boolean {
  return items.every(({ job }) => job?.worker === undefined || job.workerName !== undefined);
}

export async function showJob(call: JobsCall, group: string, name: string, id: string): Promise<number> {
  const { jobs } = await readQueue(call, group, name, { key: id }, namesWorkers);
  const [job] = jobs;
  if (job === undefined) {
    const text = `job not found in \`${group}/${name}\`: check the ID. Ended jobs are only kept for a while`;
    throw new CliFailure(EXIT.no, "not-there", text);
  }
  const { failure } = job;
  const timeOf = (ms: number | undefined): string | undefined => (ms === undefined ? ms : new Date(ms).toJSON());
  const jsonOf = (value: unknown): string | undefined => (value === undefined ? value : jsonText(value));
  const fields = {
    id: job.id,
    state: job.state,
    value: valueText(job),
    key: job.key,
    behind: job.behind && `${job.behind.id} (${job.behind.state}), an earlier job of this key`,
    idempotency: job.idempotencyKey,
    priority: job.priority,
    attempts: job.attempts,
    worker: job.worker,
    added: timeOf(job.addedAtMs),
    due: timeOf(job.dueAtMs),
    started: timeOf(job.startedAtMs),
    postponed: timeOf(job.postponedAtMs) ?? (job.isPostponed && "by its last attempt"),
    ended: timeOf(job.endedAtMs),
    progress: jsonOf(job.progress),
    result: jsonOf(job.result),
    failure: failure && `${failure.reason}: ${failure.message}`,
    code: failure?.code,
    status: failure?.status,
    data: jsonOf(failure?.data),
  };
  const lines = Object.entries(fields).flatMap(([label, text]) =>
    text === undefined ? [] : [`${label.padEnd(LABEL_WIDTH)}${oneLine(String(text))}`],
  );
  // Every line of the stack is indented, so that none can pose as a field.
  const stack =
    failure?.stack?.split("\n").map((line, at) => `${(at === 0 ? "stack" : "").padEnd(LABEL_WIDTH)}${line}`) ?? [];
  call.output.print(job, [...lines, ...stack].join("\n"));
  return EXIT.done;
}

/**
 * @param isComplete - the other members are asked for such an answer too, but the first one will do
 * @throws `CliFailure` if there is no such queue, or no member can answer
 */
async function readQueue(
  call: JobsCall,
  group: string,
  collection: string,
  request: Pick<Parameters<CollectionReader["readCompletely"]>[0], "key" | "page" | "search">,
  isComplete: (content: ReadCollection) => boolean = () => true,
): Promise<ReadQueue> {
  const { weak, typed } = call.values;
  const { storedValue } = await import("../../inspection/index.ts");
  const survey = await inspectNetwork(call, GRACE_MS);
  try {
    const reader = survey.reader(group, call.settings.groupSecret);
    // Any member can serve the read, but only those that have opened the queue know its codec.
    const definitions = await reader.definitions(collection, call.signals.asked);
    const content = await reader.readCompletely(
      { ...request, collection, isCurrent: !weak, known: undefined },
      isComplete,
      call.signals.asked,
    );
    const kind = content.kind ?? definitions.find((one) => one?.kind !== undefined)?.kind;
    const queue = queueOf(content, kind, `${group}/${collection}`);
    const hasCodec = [content.opened, ...definitions].some((one) => one?.hasCodec === true);
    const reading = { hasCodec, isTyped: typed, decode: storedValue, nameOf: (id: string) => reader.nameOf(id) };
    const jobs = content.items.flatMap((item) => (item.job === undefined ? [] : [shownJob(item, item.job, reading)]));
    return { queue, content, jobs };
  } catch (error) {
    throw readFailureOf(error, group, weak, survey.adviceIfRefused);
  } finally {
    await survey.close();
  }
}

function queueOf({ queue }: ReadCollection, kind: string | undefined, name: string): QueueReport {
  if (kind === "queue" && queue !== undefined) return queue;
  if (kind === undefined || kind === "queue")
    throw new CliFailure(EXIT.no, "not-there", `\`${name}\` is empty or does not exist`);
  throw new CliFailure(
    EXIT.usage,
    "definition-conflict",
    `\`${name}\` is of kind \`${kind}\`, not a job queue: use \`mosaik get\``,
  );
}

/** A job as `--json` prints it. A value that the CLI cannot decode is in `valueBase64`. */
function shownJob({ key, value }: ReadItem, job: NonNullable<ReadItem["job"]>, reading: Reading) {
  const { hasCodec, isTyped, decode, nameOf } = reading;
  const decoded = (bytes: Uint8Array | undefined): unknown => {
    const stored = bytes && decode(bytes);
    return stored && (isTyped ? tagged(stored.value) : stored.value);
  };
  const plain = (base64: string | undefined): unknown =>
    base64 === undefined ? undefined : decoded(Buffer.from(base64, "base64"));
  const known = hasCodec ? undefined : decoded(value);
  const { workerName, waits, ...fields } = job;
  // Without a failure, only `postpone` can have delayed a job that has run.
  const isDelayedByAttempt = job.state === "delayed" && job.startedAtMs !== undefined && job.failure === undefined;
  return {
    id: String(key),
    ...fields,
    ...waits,
    isPostponed: waits?.postponedAtMs !== undefined || isDelayedByAttempt || undefined,
    value: known,
    valueBase64: known === undefined ? Buffer.from(value ?? []).toString("base64") : undefined,
    worker: job.worker && workerText(job.worker, nameOf(job.worker), workerName),
    progress: plain(job.progress),
    result: plain(job.result),
    failure: job.failure && { ...job.failure, data: plain(job.failure.data) },
  };
}

/** @param label - tells running nodes with the same name apart. For any other node, it is only the start of the id */
function workerText(id: string, label: string, rememberedName: string | undefined): string {
  return id.startsWith(label) ? (rememberedName ?? label) : label;
}

function valueText({ value, valueBase64 }: ShownJob): string {
  return valueBase64 === undefined ? jsonText(value) : `base64:${valueBase64}`;
}

function rowOf(job: ShownJob, nowMs: number): readonly string[] {
  const { id, state, attempts, failure } = job;
  const agoText = (ms: number): string => `${lengthOf(nowMs - ms)} ago`;
  const when =
    job.endedAtMs !== undefined
      ? `ended ${agoText(job.endedAtMs)}`
      : state === "running"
        ? `started ${agoText(job.startedAtMs ?? nowMs)}`
        : state === "delayed"
          ? `due in ${lengthOf(job.dueAtMs - nowMs)}`
          : `added ${agoText(job.addedAtMs)}`;
  const failureText = failure === undefined ? "" : `${failure.reason}: ${failure.message}`;
  return [id, state, when, String(attempts), shortened(valueText(job)), shortened(failureText)];
}

function shortened(text: string): string {
  return text.length <= CELL_LENGTH_MAX ? text : `${text.slice(0, CELL_LENGTH_MAX - 1).toWellFormed()}…`;
}

function integerOf(option: string, text: string | undefined, fallback: number, min: number, max: number): number {
  if (text === undefined) return fallback;
  if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
  throw wrongUsage(`\`--${option}\` must be an integer from ${min} to ${max}`);
}

/**
 * Reads `--state`.
 *
 * @throws `CliFailure`
 */
export function stateIn(text: string | undefined): (typeof JOB_COLUMNS)[number] | undefined {
  const state = JOB_COLUMNS.find((one) => one === text);
  if (state === undefined && text !== undefined)
    throw wrongUsage(`\`--state\` must be one of ${JOB_COLUMNS.join(", ")}`);
  return state;
}
