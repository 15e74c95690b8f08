import { type defineMachine, Rejection, setTimer } from "../../../../src/index.ts";

export const [BUFFER, BYTES] = [Buffer.from("hi"), Uint8Array.from(Buffer.from("hi"))];

export interface Files {
  readonly files: Map<string, Uint8Array>;
}

/** Needs nothing that 0.13.0 lacks. `make` stores a `Buffer` that no input has held. */
export const filesParts = {
  state: (): Files => ({ files: new Map() }),
  commands: {
    put: ({ files }: Files, [name, bytes]: [string, Uint8Array]) => files.set(name, bytes) && bytes,
    make: ({ files }: Files, name: string) => void files.set(name, Buffer.from("hi")),
    isBuffer: (_: Files, { bytes }: { bytes: Uint8Array; more?: unknown }) => Buffer.isBuffer(bytes),
  },
  queries: {
    get: ({ files }: Files, name: string) => files.get(name),
    echo: (_: Files, bytes: Uint8Array) => [Buffer.isBuffer(bytes), bytes],
  },
};

/** The same with keys, a rejection, and a timer that stores a `Buffer` under its id. */
export function keyedFiles(define: typeof defineMachine) {
  return define("shop", {
    ...filesParts,
    idempotency: { keepMs: 3_600_000 },
    onTimer: (id) => ({ put: [id, BUFFER] as [string, Uint8Array] }),
    commands: {
      ...filesParts.commands,
      deny: (_: Files, bytes: Uint8Array) => {
        throw new Rejection("denied", bytes);
      },
      later: (_: Files, name: string, context) => setTimer(context, name, context.timeMs + 100),
    },
  });
}
