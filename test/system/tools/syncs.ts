/** The system calls that `earlyAnswers` reads. */
export const TRACED_CALLS = "openat,write,writev,pwrite64,pwritev,pwritev2,fsync,fdatasync";

/** A system call of any thread. Its place is the lines of the trace where it began and where it returned. */
interface SystemCall {
  readonly name: string;
  /** With its path, such as `27</tmp/data.mdb>`. */
  readonly descriptor: string;
  readonly path: string;
  readonly text: string;
  readonly began: number;
  readonly returned: number;
}

/**
 * Reads the output of `strace -f -y` of a program that writes `begin NAME` and `end NAME` to descriptor 1 around its calls of a store.
 *
 * @param isStored - whether the file at a path must survive a power loss
 * @returns what was marked, each with its fault: a write that was not synced when the call was answered, or that nothing was written
 */
export function earlyAnswers(trace: string, isStored: (path: string) => boolean): ReadonlyMap<string, string> {
  const calls = systemCalls(trace);
  const stored = calls.filter(({ path }) => isStored(path));
  const writes = stored.filter(({ name }) => name.includes("write"));
  const syncs = stored.filter(({ name, text }) => name.endsWith("sync") && / = 0( \(DELAYED\))?$/.test(text));
  const openings = calls.filter(({ name }) => name === "openat");
  /** `O_DSYNC` makes a write return when it is synced. */
  const syncsItself = (write: SystemCall): boolean => {
    const opening = openings.findLast(
      ({ text, returned }) => returned < write.began && text.endsWith(write.descriptor),
    );
    return opening !== undefined && /\bO_D?SYNC\b/.test(opening.text);
  };
  const isSynced = (write: SystemCall, line: number): boolean =>
    syncsItself(write)
      ? write.returned < line
      : syncs.some(({ path, began, returned }) => path === write.path && began > write.returned && returned < line);

  const answers = new Map<string, string>();
  let beginning = 0;
  for (const { text, began } of calls) {
    const [, mark, name = ""] = /^write\(1<.*?>, "(begin|end) (\w+)\\n"/.exec(text) ?? [];
    if (mark === "begin") beginning = began;
    if (mark !== "end") continue;
    const before = writes.filter((write) => write.began < began);
    const early = before.find((write) => !isSynced(write, began));
    const hasWritten = before.some((write) => write.began > beginning);
    answers.set(name, early !== undefined ? `not synced: ${early.text}` : hasWritten ? "" : "nothing was written");
  }
  return answers;
}

/** In the order of their returns. */
function systemCalls(trace: string): readonly SystemCall[] {
  const calls: SystemCall[] = [];
  /** Calls that have not returned, by thread. */
  const open = new Map<string, { readonly text: string; readonly line: number }>();
  for (const [line, content] of trace.split("\n").entries()) {
    const [, thread = "", part = ""] = /^(\d+) +(.*)$/.exec(content) ?? [];
    const [, beginning] = /^(.*) <unfinished \.\.\.>$/.exec(part) ?? [];
    if (beginning !== undefined) {
      open.set(thread, { text: beginning, line });
      continue;
    }
    const [, end] = /^<\.\.\. \w+ resumed>(.*)$/.exec(part) ?? [];
    const before = end === undefined ? undefined : open.get(thread);
    const text = before === undefined ? part : before.text + end;
    const [, name = "", descriptor = "", path = ""] = /^(\w+)\((\d+<([^>]*)>)?/.exec(text) ?? [];
    calls.push({ name, descriptor, path, text, began: before?.line ?? line, returned: line });
  }
  return calls;
}
