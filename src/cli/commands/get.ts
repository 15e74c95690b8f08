import { setTimeout as sleep } from "node:timers/promises";
import type { SavedContent } from "../../collections/index.ts";
import type { Key } from "../../index.ts";
import type { ReadCollection, ReadError, storedValue } from "../../inspection/index.ts";
import { HOW_TO_SHOW } from "../../settings/index.ts";
import { CliFailure, databaseFailure, EXIT, jsonText, oneLine, wrongUsage } from "../../terminal/index.ts";
import { tagged } from "../../typed-json/index.ts";
import { type CliCall, defineCommand } from "../cli-command.ts";
import { inspectNetwork } from "../inspect-network.ts";
import { KEY_TYPE_OPTION, possibleKeys, unclearKey } from "../key-arguments.ts";
import { TYPED_OPTION } from "../typed-json.ts";

/** The timeout for the remaining nodes once one has answered. */
const GRACE_MS = 500;
/** The retry delay for `--watch`, during which all members may be down for a while. */
const AGAIN_MS = 2_000;

/** What is printed of a collection, which comes from a member or from a backup. */
type Content = Pick<ReadCollection, "kind" | "position" | "size"> &
  Partial<Pick<ReadCollection, "history" | "opened">> & { readonly items: readonly Item[] };
type Item = SavedContent["items"][number];

const OPTIONS = {
  backup: { type: "string", value: "FILE", help: "read this backup of the group, and contact no node" },
  watch: { type: "boolean", help: "keep running and print each change" },
  weak: { type: "boolean", help: "read one member's copy, even without a quorum" },
  bytes: { type: "boolean", help: "print the stored bytes in base64" },
  typed: TYPED_OPTION,
  "key-type": KEY_TYPE_OPTION,
} as const;

export const get = defineCommand({
  name: "get",
  parameters: "GROUP[/COLLECTION] [KEY]",
  summary: "prints a collection's entries, or a group's collections",
  details: `
Reads from a member of the group without joining it. Prints keys as they are and
values as JSON, or in base64 if the member has opened the collection with a custom codec.
With only GROUP, prints the name, kind and size of each collection that is not empty.

Exit codes: 0 printed, 1 not found or too large to print in full, 3 no member
could answer.`,
  example: "mosaik get shop/flags checkout",
  usesNetwork: true,
  options: OPTIONS,
  async run(call) {
    const [name = "", text] = call.arguments;
    const { "key-type": keyType, watch: isWatch } = call.values;
    const [, group, collection] = /^([^/]+)(?:\/(.+))?$/s.exec(name) ?? [];
    if (group === undefined || (collection === undefined && (text !== undefined || isWatch)))
      throw wrongUsage("expected GROUP/COLLECTION, such as `shop/flags`");
    if (text === undefined && keyType !== undefined) throw wrongUsage("`--key-type` requires a KEY");
    const key = text === undefined ? undefined : String(possibleKeys(text, keyType)[0]);
    const { backup } = call.values;
    const target = { group, collection, key };
    if (backup === undefined) return getFromMember(call, target);
    if (isWatch) throw wrongUsage("a backup does not change: omit `--watch`");
    if (backup === "") throw wrongUsage("`--backup` is empty: pass the path of a group's backup");
    return getFromBackup(call, target, backup);
  },
});

type GetCall = CliCall<typeof OPTIONS>;

interface Target {
  readonly group: string;
  readonly collection: string | undefined;
  readonly key: string | undefined;
}

async function getFromMember(call: GetCall, { group, collection, key }: Target): Promise<number> {
  const { "key-type": keyType, watch: isWatch, weak } = call.values;
  const { groupSecret } = call.settings;
  const survey = await inspectNetwork(call, GRACE_MS);
  try {
    const reader = survey.reader(group, groupSecret);
    if (collection === undefined) return printList(await reader.list(!weak, call.signals.asked), call.output);
    const read = async (known?: number): Promise<Content> => {
      const content = await reader.read({ collection, key, isCurrent: !weak, known }, call.signals.asked);
      return key === undefined ? content : withOneKey(content, keyType);
    };
    const print = await printerFor(call, key, (id) => reader.nameOf(id));
    if (!isWatch) return print.all(await read(), `${group}/${collection}`) ? EXIT.done : EXIT.no;
    await watch(read, print, call);
    return EXIT.done;
  } catch (error) {
    if (isWatch && call.signals.asked.aborted) return EXIT.done;
    throw readFailureOf(error, group, weak, survey.adviceIfRefused);
  } finally {
    await survey.close();
  }
}

async function getFromBackup(call: GetCall, { group, collection, key }: Target, file: string): Promise<number> {
  const { readCollections } = await import("../../backup/index.ts");
  const saved = await readCollections(call, group, file);
  if (collection === undefined) return printList(saved.list(), call.output);
  const found = saved.read(collection, key);
  const content = key === undefined ? found : withOneKey(found, call.values["key-type"]);
  // A backup has the ids of a lock's holders, but not their names.
  const print = await printerFor(call, key, (id) => id);
  print.all(content, `${group}/${collection}`);
  if (key !== undefined && content.items[0]?.hasLifetime === true)
    call.output.note("the key had a TTL, deadline or lease, so it may have expired since the backup was taken");
  return EXIT.done;
}

async function printerFor(
  { output, values }: GetCall,
  key: string | undefined,
  nameOf: (id: string) => string,
): Promise<Printer> {
  const { storedValue } = await import("../../inspection/index.ts");
  const decode: typeof storedValue = (bytes) => (values.bytes ? undefined : storedValue(bytes));
  return new Printer(output, { hasKey: key !== undefined, isTyped: values.typed }, nameOf, decode);
}

function printList({ size, items }: Pick<Content, "size" | "items">, output: CliCall["output"]): number {
  const collections = items
    .map(({ key, kind, size }) => ({ name: String(key), kind, size }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  if (output.isJson) output.print({ size, collections }, "");
  else for (const { name, kind, size } of collections) output.line(oneLine(`${name} ${kind} ${size}`));
  if (items.length === size) return EXIT.done;
  output.note(`${size - items.length} more collections do not fit in the response`);
  return EXIT.no;
}

/**
 * A member answers with the key in each type that it has.
 *
 * @throws `CliFailure` if that leaves a choice
 */
function withOneKey(content: Content, keyType: string | undefined): Content {
  const items = content.items.filter(({ key }) => keyType === undefined || typeof key === keyType);
  const [first, second] = items;
  if (first === undefined || second === undefined)
    return { ...content, items, size: content.items.length === 0 ? content.size : items.length };
  const keys = items.flatMap(({ key }) => key ?? []);
  if (content.kind !== "locks") throw unclearKey("the collection has this key in several types", keys);
  // `mosaik lock` takes all of them, so they count as one lock.
  const holders = [...new Set(items.flatMap((item) => item.holders ?? []))];
  const waiting = items.reduce((sum, item) => sum + (item.waiting ?? 0), 0);
  return { ...content, size: 1, items: [{ ...first, position: content.position, holders, waiting }] };
}

async function watch(
  read: (known?: number) => Promise<Content>,
  print: Printer,
  { signals, output }: Pick<CliCall, "signals" | "output">,
): Promise<void> {
  let before: Content | undefined;
  let isLost = false;
  for (;;) {
    try {
      const now = await read(isLost ? undefined : before?.position);
      if (now.items.length < now.size) throw tooMany(now);
      print.changes(before, now);
      before = now;
      isLost = false;
      await output.drained(signals.asked);
    } catch (error) {
      // Only retry after a first successful read.
      const isPassing = before !== undefined && PASSING.has((error as ReadError).failure);
      if (signals.asked.aborted || !isPassing) throw error;
      if (!isLost) output.note(`the watch was interrupted, retrying: ${(error as ReadError).message}`);
      isLost = true;
      await sleep(AGAIN_MS, undefined, { signal: signals.asked });
    }
  }
}

/**
 * Transient failures, such as a restart of all nodes. A node that is closing the group reports `no-collections` for a
 * moment.
 */
const PASSING: ReadonlySet<unknown> = new Set<ReadError["failure"]>([
  "unreachable",
  "no-group",
  "no-collections",
  "not-read",
]);

function tooMany({ size, items }: Content): CliFailure {
  return new CliFailure(
    EXIT.no,
    "too-large",
    `the collection has ${size} entries, but only ${items.length} can be watched: pass a KEY`,
  );
}

/** Prints items as lines of text, or as documents. */
class Printer {
  readonly #output: CliCall["output"];
  readonly #hasKey: boolean;
  readonly #isTyped: boolean;
  /** The types of all keys so far. */
  readonly #keyTypes = new Set<string>();
  #hasCodec = false;
  readonly #nameOf: (id: string) => string;
  readonly #storedValue: typeof storedValue;
  /** The highest position printed in this history. A member that lags may answer with a lower one. */
  #printedTo = 0;

  /** @param hasKey - the user named a key, so no line repeats it */
  constructor(
    output: CliCall["output"],
    { hasKey, isTyped }: { readonly hasKey: boolean; readonly isTyped: boolean },
    nameOf: (id: string) => string,
    decode: typeof storedValue,
  ) {
    this.#output = output;
    this.#hasKey = hasKey;
    this.#isTyped = isTyped;
    this.#nameOf = nameOf;
    this.#storedValue = decode;
  }

  /**
   * @returns false if there is more than it printed.
   * @throws CliFailure if there is nothing
   */
  all(content: Content, name: string): boolean {
    const { kind, position, size, items } = content;
    this.#inspectKeysAndCodec(content);
    if (size === 0) {
      const what =
        this.#hasKey && kind !== undefined ? `key not found in \`${name}\`` : `\`${name}\` is empty or does not exist`;
      throw new CliFailure(EXIT.no, "not-there", what);
    }
    const documents = items.map((item) => this.#jsonOfItem(item));
    if (this.#output.isJson) {
      const [only] = documents;
      this.#output.print(this.#hasKey ? { kind, ...only } : { kind, position, size, items: documents }, "");
    } else for (const item of items) this.#output.line(this.#textOfItem(item));
    if (items.length === size) return true;
    const rest = this.#hasKey
      ? "the value is too large"
      : `${size - items.length} more entries do not fit in the response`;
    const other = kind === "queue" ? "use `mosaik jobs list`" : "read a backup with `--backup`";
    this.#output.note(`${rest}: pass a KEY, or ${other}`);
    return false;
  }

  /** Prints additions and deletions. Lists only report additions, and locks only report holders, not waiters. */
  changes(before: Content | undefined, now: Content): void {
    this.#inspectKeysAndCodec(now);
    const isReset = before?.history !== undefined && now.history !== undefined && before.history !== now.history;
    if (isReset) this.#announceReset();
    const printedTo = this.#printedTo;
    this.#printedTo = Math.max(printedTo, now.position);
    const known = new Map(before?.items.map((item) => [idOf(item), item]));
    for (const item of now.items.map((one) => ({ ...one, waiting: undefined }))) {
      const isList = now.kind === "list";
      const isKnown = isList
        ? item.position <= printedTo
        : !isReset && known.get(idOf(item))?.position === item.position;
      known.delete(idOf(item));
      if (isKnown) continue;
      if (this.#output.isJson) this.#output.print({ type: "set", ...this.#jsonOfItem(item) }, "");
      else this.#output.line(this.#textOfItem(item));
    }
    if (before?.kind === "list") return;
    for (const { key } of known.values()) {
      if (this.#output.isJson) this.#output.print({ type: "delete", ...keyFields(key) }, "");
      else this.#output.line(this.#hasKey || key === undefined ? "deleted" : `${this.#keyText(key)} deleted`);
    }
  }

  #announceReset(): void {
    this.#printedTo = 0;
    if (this.#output.isJson) this.#output.print({ type: "reset" }, "");
    else this.#output.note("the group was restored or re-created, so all entries are printed again");
  }

  /**
   * Notes what decides how items are printed.
   *
   * @throws CliFailure if the user named a key, and there are none
   */
  #inspectKeysAndCodec({ kind, items, opened }: Content): void {
    for (const { key } of items) this.#keyTypes.add(typeof key);
    this.#hasCodec ||= opened?.hasCodec === true;
    const isWithout = kind === "cell" || kind === "once" || kind === "list";
    if (this.#hasKey && isWithout) throw wrongUsage(`a ${kind} has no keys: omit KEY`);
  }

  #jsonOfItem({ key, position, value, priority, holders, waiting, job }: Item): object {
    return {
      ...keyFields(key),
      state: job?.state,
      value: this.#decodeValue(value),
      priority,
      holders: holders?.map(this.#nameOf),
      waiting,
      position,
    };
  }

  #textOfItem({ key, value, priority, holders, waiting, job }: Item): string {
    const texts = this.#hasKey || key === undefined ? [] : [this.#keyText(key)];
    if (job !== undefined) texts.push(oneLine(job.state));
    if (priority !== undefined) texts.push(String(priority));
    if (value !== undefined) texts.push(jsonText(this.#decodeValue(value)));
    if (holders !== undefined) texts.push(jsonText({ holders: holders.map(this.#nameOf), waiting }));
    return texts.length === 0 ? "true" : texts.join(" ");
  }

  /** Among keys of several types, a string that looks like a number is quoted, and a bigint ends in `n`. */
  #keyText(key: Key): string {
    if (this.#isTyped) return jsonText(tagged(key));
    if (this.#keyTypes.size === 1) return oneLine(String(key));
    if (typeof key !== "string") return typeof key === "bigint" ? `${key}n` : String(key);
    return /^("|-?\d[\d.e+-]*n?$)/.test(key) ? jsonText(key) : oneLine(key);
  }

  #decodeValue(bytes: Uint8Array | undefined): unknown {
    if (bytes === undefined) return undefined;
    const decoded = this.#hasCodec ? undefined : this.#storedValue(bytes);
    if (decoded === undefined) return Buffer.from(bytes).toString("base64");
    return this.#isTyped ? tagged(decoded.value) : decoded.value;
  }
}

/** JSON shows a bigint as a string, so its type is added. */
function keyFields(key: Key | undefined): object {
  return typeof key === "bigint" ? { key, keyType: "bigint" } : { key };
}

function idOf({ key }: Item): string {
  return `${typeof key} ${key}`;
}

/** Translates the reader's errors. They are recognized by their fields, because this file does not load the library. */
export function readFailureOf(error: unknown, group: string, isWeak: boolean, adviceIfRefused: string): unknown {
  const { failure, message } = error as ReadError;
  switch (failure) {
    case "no-group":
      return new CliFailure(EXIT.no, failure, `no node that answered is a member of group \`${group}\``);
    case "no-collections":
      return new CliFailure(
        EXIT.no,
        failure,
        `group \`${group}\` runs a custom state machine, so it has no collections`,
      );
    case "database":
      return databaseFailure(group);
    case "secret": {
      const fix = "set MOSAIK_GROUP_SECRET_FILE, or MOSAIK_GROUP_SECRET";
      return new CliFailure(
        EXIT.unreachable,
        failure,
        `group \`${group}\` requires a group secret, which is missing or wrong: ${fix}`,
      );
    }
    case "not-admitted":
      return new CliFailure(EXIT.unreachable, failure, `${message}. ${adviceIfRefused}`);
    case "group-not-admitted": {
      const fix = `present a ticket that the group accepts: ${HOW_TO_SHOW}. Set MOSAIK_TAGS to add tags`;
      const reason = `the \`require\` of group \`${group}\` does not admit this command`;
      return new CliFailure(EXIT.unreachable, "not-admitted", `${reason}; ${fix}`);
    }
    case "unreachable":
      return new CliFailure(EXIT.unreachable, failure, message);
    case "not-read": {
      const fix = isWeak ? "" : ". Use `--weak` if a possibly stale value is acceptable";
      return new CliFailure(EXIT.unreachable, failure, `no member could serve the read: ${message}${fix}`);
    }
    default:
      return error;
  }
}
