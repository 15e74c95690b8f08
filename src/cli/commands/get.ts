import { setTimeout as sleep } from "node:timers/promises";
import type { CollectionReader, ReadCollection, ReadError, ReadItem, storedValue } from "../../inspection/index.ts";
import { HOW_TO_SHOW } from "../../settings/index.ts";
import { type CliCall, defineCommand, EXIT } from "../cli-command.ts";
import { CliFailure, wrongUsage } from "../failure.ts";
import { jsonText, oneLine } from "../output.ts";
import { visitNetwork } from "../visit-network.ts";

/** The timeout for the remaining nodes once one has answered. */
const PATIENCE_MS = 500;
/** The retry delay for `--watch`, during which all members may be down for a while. */
const AGAIN_MS = 2_000;

const OPTIONS = {
  watch: { type: "boolean", help: "keep running and print each change" },
  weak: { type: "boolean", help: "read one member's copy, even without a quorum" },
  bytes: { type: "boolean", help: "print the stored bytes in base64" },
} as const;

export const get = defineCommand({
  name: "get",
  parameters: "GROUP/COLLECTION [KEY]",
  summary: "prints the entries of a collection, one per line",
  details: `
Reads from a member of the group without joining it. Prints keys as they are and
values as JSON. If the collection has a custom codec, the JSON may be wrong: use
\`--bytes\`.

Exit codes: 0 printed, 1 not found or too large to print in full, 3 no member
could answer.`,
  example: "mosaik get shop/flags checkout",
  usesNetwork: true,
  options: OPTIONS,
  async run(call) {
    const [name = "", key] = call.arguments;
    const slash = name.indexOf("/");
    if (slash < 1 || slash === name.length - 1) throw wrongUsage("expected GROUP/COLLECTION, such as `shop/flags`");
    const { groupSecret } = call.settings;
    const { storedValue } = await import("../../inspection/index.ts");
    const survey = await visitNetwork(call, PATIENCE_MS);
    try {
      const [group, collection] = [name.slice(0, slash), name.slice(slash + 1)];
      const reader = survey.reader(group, groupSecret);
      const request = { collection, key, isCurrent: !call.values.weak };
      const decode: typeof storedValue = (bytes) => (call.values.bytes ? undefined : storedValue(bytes));
      const print = new Printer(call.output, key !== undefined, (id) => reader.nameOf(id), decode);
      if (!call.values.watch) {
        const isWhole = print.all(await reader.read({ ...request, known: undefined }, call.signals.asked), name);
        return isWhole ? EXIT.done : EXIT.no;
      }
      await watch(reader, request, print, call);
      return EXIT.done;
    } catch (error) {
      if (call.values.watch && call.signals.asked.aborted) return EXIT.done;
      throw failureOf(error, name, call.values.weak, survey.adviceIfRefused);
    } finally {
      await survey.close();
    }
  },
});

async function watch(
  reader: CollectionReader,
  request: Omit<Parameters<CollectionReader["read"]>[0], "known">,
  print: Printer,
  { signals, output }: Pick<CliCall, "signals" | "output">,
): Promise<void> {
  let before: ReadCollection | undefined;
  let isLost = false;
  for (;;) {
    try {
      const now = await reader.read({ ...request, known: before?.position }, signals.asked);
      if (now.items.length < now.size) throw tooMany(now);
      print.changes(before, now);
      before = now;
      isLost = false;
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

/** Transient failures, such as a restart of all nodes. */
const PASSING: ReadonlySet<unknown> = new Set<ReadError["failure"]>(["unreachable", "no-group", "not-read"]);

function tooMany({ size, items }: ReadCollection): CliFailure {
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
  readonly #nameOf: (id: string) => string;
  readonly #storedValue: typeof storedValue;
  /** The highest position printed in this history. A member that lags may answer with a lower one. */
  #printedTo = 0;

  /** @param hasKey - the user named a key, so no line repeats it */
  constructor(output: CliCall["output"], hasKey: boolean, nameOf: (id: string) => string, decode: typeof storedValue) {
    this.#output = output;
    this.#hasKey = hasKey;
    this.#nameOf = nameOf;
    this.#storedValue = decode;
  }

  /** @returns false if there is more than it printed. @throws CliFailure if there is nothing */
  all({ kind, position, size, items }: ReadCollection, name: string): boolean {
    this.#checkKey(kind);
    if (size === 0) {
      const what =
        this.#hasKey && kind !== undefined ? `key not found in \`${name}\`` : `\`${name}\` is empty or does not exist`;
      throw new CliFailure(EXIT.no, "not-there", what);
    }
    const documents = items.map((item) => this.#documentOf(item));
    if (this.#output.isJson) {
      const [only] = documents;
      this.#output.print(this.#hasKey ? { kind, ...only } : { kind, position, size, items: documents }, "");
    } else for (const item of items) this.#output.line(this.#lineOf(item));
    if (items.length === size) return true;
    const rest = this.#hasKey
      ? "the value is too large"
      : `${size - items.length} more entries do not fit in the response`;
    this.#output.note(`${rest}: pass a KEY, or read the data from an application that joins the group`);
    return false;
  }

  /** Prints additions and deletions. Lists only report additions, and locks only report holders, not waiters. */
  changes(before: ReadCollection | undefined, now: ReadCollection): void {
    this.#checkKey(now.kind);
    const isReset = before?.history !== undefined && now.history !== undefined && before.history !== now.history;
    if (isReset) this.#reset();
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
      if (this.#output.isJson) this.#output.print({ type: "set", ...this.#documentOf(item) }, "");
      else this.#output.line(this.#lineOf(item));
    }
    if (before?.kind === "list") return;
    for (const { key } of known.values()) {
      if (this.#output.isJson) this.#output.print({ type: "delete", key }, "");
      else this.#output.line(this.#hasKey || key === undefined ? "deleted" : `${oneLine(String(key))} deleted`);
    }
  }

  #reset(): void {
    this.#printedTo = 0;
    if (this.#output.isJson) this.#output.print({ type: "reset" }, "");
    else this.#output.note("the group was restored or re-created, so all entries are printed again");
  }

  /** @throws CliFailure if the user named a key, and there are none */
  #checkKey(kind: string | undefined): void {
    const isWithout = kind === "cell" || kind === "once" || kind === "list";
    if (this.#hasKey && isWithout) throw wrongUsage(`a ${kind} has no keys: omit KEY`);
  }

  #documentOf({ key, position, value, priority, holders, waiting }: ReadItem): object {
    return { key, value: this.#valueOf(value), priority, holders: holders?.map(this.#nameOf), waiting, position };
  }

  #lineOf({ key, value, priority, holders, waiting }: ReadItem): string {
    const texts = this.#hasKey || key === undefined ? [] : [oneLine(String(key))];
    if (priority !== undefined) texts.push(String(priority));
    if (value !== undefined) texts.push(jsonText(this.#valueOf(value)));
    if (holders !== undefined) texts.push(jsonText({ holders: holders.map(this.#nameOf), waiting }));
    return texts.length === 0 ? "true" : texts.join(" ");
  }

  #valueOf(bytes: Uint8Array | undefined): unknown {
    if (bytes === undefined) return undefined;
    const decoded = this.#storedValue(bytes);
    return decoded === undefined ? Buffer.from(bytes).toString("base64") : decoded.value;
  }
}

function idOf({ key }: ReadItem): string {
  return `${typeof key} ${key}`;
}

/** Translates the reader's errors. They are recognized by their fields, because this file does not load the library. */
function failureOf(error: unknown, name: string, isWeak: boolean, adviceIfRefused: string): unknown {
  const { failure, message } = error as ReadError;
  const group = name.slice(0, name.indexOf("/"));
  switch (failure) {
    case "no-group":
      return new CliFailure(EXIT.no, failure, `no node that answered is a member of group \`${group}\``);
    case "no-collections":
      return new CliFailure(
        EXIT.no,
        failure,
        `group \`${group}\` runs a custom state machine, so it has no collections`,
      );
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
