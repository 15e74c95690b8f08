/**
 * The program of a disk thread, and the layout of the memory that it shares with the event loop.
 *
 * The memory starts with 32-bit words: the `Word`s, then the state of each slot. The slots follow. A slot holds one
 * job: the length of its bytes and of its text, the bytes, and the text. The text is the JSON of the calls, and is
 * replaced by that of the `JobReply`.
 */

export const Word = {
  /** Changes when a job is queued. Threads wait on it. */
  queued: 0,
  /** Changes when a job is done. The event loop waits on it. */
  done: 1,
  /** The id of the last thread that finished starting. */
  started: 2,
  /** 1 once threads must exit when they find no job. */
  closed: 3,
} as const;
export const WORDS = 4;

/** While a job runs, the state of its slot is the id of its thread, which is positive. */
export const SlotState = { free: 0, queued: -1, done: -2 } as const;
export const SLOT_HEAD_BYTES = 8;

/** An empty text stands for a result that does not fit into the slot. */
export type JobReply = readonly [tookMs: number, result: unknown, error?: { readonly message: string }];

export interface ThreadData {
  readonly memory: SharedArrayBuffer;
  /** The offset of each slot, and the end of the last. */
  readonly offsets: readonly number[];
  readonly id: number;
  /** The thread exits when it is older than this and finds no job. */
  readonly lifetimeMs: number;
}

/**
 * A text, so that it needs no separate file and no compiler or bundler changes it. The thread never returns to its
 * event loop, because waiting on shared memory takes fewer system calls and less CPU time than messages do.
 *
 * `thread-program.long.test.ts` runs the type checker and the linter on it.
 */
export const THREAD_PROGRAM = `
const fs = require("node:fs");
const { memory, offsets, id, lifetimeMs } = require("node:worker_threads").workerData;
const words = new Int32Array(memory, 0, ${WORDS});
const states = new Int32Array(memory, ${WORDS * 4}, offsets.length - 1);
const all = Buffer.from(memory);
const nowMs = () => process.uptime() * 1000;
/** @param {import("node:fs").Stats} stats */
const statsOf = ({ dev, ino, nlink, size }) => ({ dev, ino, nlink, size });

/** @param {[string, ...any[]]} job @param {number} from @param {number} length */
function call([name, first, second, third], from, length) {
  let at = 0;
  switch (name) {
    case "write":
      while (at < length) at += fs.writeSync(first, all, from + at, Math.min(third, length - at), second + at);
      return at;
    case "read":
      for (let count = 1; count > 0 && at < length; at += count) {
        count = fs.readSync(first, all, from + at, length - at, second + at);
      }
      return at;
    case "fstat":
      return statsOf(fs.fstatSync(first));
    case "stat":
      try {
        return statsOf(fs.statSync(first));
      } catch (error) {
        if (error.code === "ENOENT" || error.code === "ENOTDIR") return null;
        throw error;
      }
    default:
      return Reflect.get(fs, \`\${name}Sync\`)(first, second, third);
  }
}

/** @param {number} head @param {number} end */
function run(head, end) {
  const from = head + ${SLOT_HEAD_BYTES};
  const length = all.readInt32LE(head);
  const textAt = from + length;
  const beginMs = nowMs();
  let reply;
  try {
    let result;
    for (const each of JSON.parse(all.toString("utf8", textAt, textAt + all.readInt32LE(head + 4)))) {
      result = call(each, from, length);
    }
    reply = [Math.round(nowMs() - beginMs), result];
  } catch ({ message, code, errno, syscall, path, dest }) {
    reply = [Math.round(nowMs() - beginMs), null, { message, code, errno, syscall, path, dest }];
  }
  const text = JSON.stringify(reply);
  all.writeInt32LE(text.length * 3 <= end - textAt ? all.write(text, textAt) : 0, head + 4);
}

const endMs = nowMs() + lifetimeMs;
Atomics.store(words, ${Word.started}, id);
for (let next = 0; ; ) {
  const seen = Atomics.load(words, ${Word.queued});
  // The search continues after the last slot that was served, so that no job starves.
  let slot = states.indexOf(${SlotState.queued}, next);
  if (slot < 0) slot = states.indexOf(${SlotState.queued});
  if (slot < 0) {
    const leftMs = endMs - nowMs();
    if (leftMs <= 0 || Atomics.load(words, ${Word.closed}) === 1) break;
    Atomics.wait(words, ${Word.queued}, seen, leftMs);
  } else if (Atomics.compareExchange(states, slot, ${SlotState.queued}, id) === ${SlotState.queued}) {
    next = slot + 1;
    run(offsets[slot], offsets[next]);
    Atomics.store(states, slot, ${SlotState.done});
    Atomics.add(words, ${Word.done}, 1);
    Atomics.notify(words, ${Word.done});
  }
}`;
