import type { Replica } from "./replica.ts";

/** What a digest reads of a replica, at one position. */
export interface StateView extends Pick<Replica, "index" | "position" | "shapeVersion" | "plainFields"> {
  /** Entries may be applied once `chunks` has been called. Otherwise none may, until the view is released. */
  readonly isCaptured: boolean;
  /** See `CapturedState.abortReason`. */
  readonly isAborted: boolean;
  /** Undefined for a custom snapshot. */
  readonly plainState: object | undefined;
  /** Undefined without an outbox. */
  readonly messages: Iterable<Uint8Array> | undefined;
  /** Undefined if none is set. */
  readonly timers: Iterable<Uint8Array> | undefined;
  /** See `Replica.chunks`. Call it at most once. */
  chunks(): Iterable<unknown> | undefined;
  release(): void;
}

/** @param mayCapture - use `concurrentSnapshots`, if the state machine has it */
export function stateViewOf(replica: Replica, mayCapture = false): StateView {
  const { index, position, shapeVersion, plainFields, machine } = replica;
  const tried = mayCapture ? replica.capture() : undefined;
  const captured = tried?.abortReason === undefined ? tried : undefined;
  return {
    index,
    position,
    shapeVersion,
    plainFields,
    isCaptured: captured !== undefined || replica.capturesState,
    get isAborted() {
      return captured?.abortReason !== undefined;
    },
    plainState: captured?.plainState ?? machine.plainState?.(),
    messages: machine.outbox?.captureMessages(),
    timers: machine.outbox?.timers?.size ? machine.outbox.timers.capture() : undefined,
    chunks: () => replica.chunks(captured),
    release: () => captured?.release(),
  };
}
