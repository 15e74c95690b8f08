import type { Caller, RemoteAnswer } from "../collections/remote/index.ts";
import { MosaikError } from "../env/index.ts";
import { isReasonLost } from "../groups/index.ts";
import type { GatewayParts } from "./call-runner.ts";
import type { CommandStep, ExposedMachine } from "./exposed-machine.ts";
import { forClient, type ReplyBuilder } from "./reply.ts";
import type { RemoteRequest } from "./request.ts";

/** A quarter of the room for overlapping commands, so that one request cannot take all of it. */
const WAVE_COMMANDS_MAX = 256;

/** Consecutive commands to one state machine that are in flight together. */
interface Wave {
  readonly machine: ExposedMachine;
  /** They never reject. */
  readonly answers: Promise<void>[];
  /** Withdraws its keyed commands. Undefined if it cannot have more than one. */
  readonly withdrawal: AbortController | undefined;
  /** The expected length of the answers that are still to come. */
  expectedBytes: number;
  /** The member has queued or rejected all of its commands, so one more cannot overtake any. */
  isOpen: boolean;
}

/** Runs the state machine commands of one request, in order, and in waves that share log entries. */
export class CommandWaves {
  readonly #parts: GatewayParts;
  readonly #executeSeq: number | undefined;
  readonly #caller: Caller;
  readonly #reply: ReplyBuilder;
  /** All commands of a numbered request share one record. */
  #record: Promise<number> | undefined;
  #recordPosition: number | undefined;
  /** The state machines with a keyed command that the client will resend, and that later ones must not overtake. */
  #stopped: Map<ExposedMachine, MosaikError> | undefined;

  constructor(parts: GatewayParts, { executeSeq }: RemoteRequest, caller: Caller, reply: ReplyBuilder) {
    this.#parts = parts;
    this.#executeSeq = executeSeq;
    this.#caller = caller;
    this.#reply = reply;
  }

  /** Gives every command an answer. Never rejects. */
  async run(steps: readonly CommandStep[]): Promise<void> {
    const { host, pacer } = this.#parts;
    let wave: Wave | undefined;
    for (const step of steps) {
      const pause = pacer.pause();
      if (pause !== undefined) await pause;
      if (wave === undefined || !this.#mayJoin(wave, step)) {
        if (wave !== undefined) await Promise.all(wave.answers);
        wave = undefined;
        try {
          this.#checkStart(step);
          if (this.#record !== undefined) this.#recordPosition = await this.#record;
        } catch (error) {
          this.#stopIfResent(step, error);
          this.#reply.set(step.index, { error });
          continue;
        }
        if (host.stats.openRequests > 1) await host.untilTickEnds();
        const withdrawal = steps.length > 1 ? new AbortController() : undefined;
        wave = { machine: step.machine, answers: [], withdrawal, expectedBytes: 0, isOpen: true };
      }
      wave.answers.push(this.#execute(wave, step));
    }
    if (wave !== undefined) await Promise.all(wave.answers);
  }

  #mayJoin({ machine, answers, expectedBytes, isOpen }: Wave, step: CommandStep): boolean {
    if (!isOpen || machine !== step.machine || answers.length >= WAVE_COMMANDS_MAX) return false;
    return !this.#stopped?.has(machine) && this.#reply.hasRoomAfter(expectedBytes) && machine.hasSpareRoomFor(step);
  }

  /** Checks that a wave may start, and records a numbered request, so that only its first copy runs commands. */
  #checkStart({ machine, idempotencyKey }: CommandStep): void {
    const caller = this.#caller;
    this.#reply.checkRoom();
    if (this.#executeSeq !== undefined) {
      if (this.#record !== undefined) return;
      // Once the request is recorded, no other gateway can run it.
      machine.assertOnline();
      const session = caller.session as NonNullable<Caller["session"]>;
      this.#record = this.#parts.sender.recordFirstCopy(caller, session, this.#executeSeq);
    } else if (idempotencyKey !== undefined) {
      const stop = this.#stopped?.get(machine);
      if (stop !== undefined) throw stop;
      // The client resends the call, so a different gateway may answer sooner.
      machine.assertOnline();
    }
  }

  async #execute(wave: Wave, step: CommandStep): Promise<void> {
    const { machine } = step;
    const { queuedCount } = machine;
    const executed = machine.execute(step, this.#caller, wave.withdrawal?.signal);
    // Otherwise the member has rejected it, or the application's wrapper around the group has delayed it.
    const isQueued = machine.queuedCount > queuedCount;
    const expectedBytes = isQueued ? machine.expectedAnswerBytes(step) : 0;
    wave.isOpen = isQueued || !machine.isWrapped;
    wave.expectedBytes += expectedBytes;
    let answer: RemoteAnswer;
    try {
      answer = await executed;
    } catch (error) {
      const stop = this.#stopIfResent(step, error);
      if (stop !== undefined && isQueued) wave.withdrawal?.abort(stop);
      answer = this.#answerOf(step, error);
    }
    const bytes = this.#reply.set(step.index, answer);
    wave.expectedBytes -= expectedBytes;
    if (isQueued) machine.recordAnswerBytes(step, bytes);
  }

  /**
   * An error that holds for all copies of the request gets a position. That is any error of the copy on record, and one
   * that the group keeps with a key.
   */
  #answerOf({ machine, idempotencyKey }: CommandStep, error: unknown): RemoteAnswer {
    if (this.#recordPosition !== undefined) return { position: this.#recordPosition, error };
    const isKept = MosaikError.is(error, "command-rejected", "result-unavailable") && !isReasonLost(error);
    return idempotencyKey !== undefined && isKept ? { position: machine.group.position, error } : { error };
  }

  /** @returns the error for the later keyed commands, if the client will resend this one */
  #stopIfResent(step: CommandStep, error: unknown): MosaikError | undefined {
    const sent = forClient(error);
    const isRepeatable = step.idempotencyKey !== undefined && this.#executeSeq === undefined;
    if (!isRepeatable || !MosaikError.is(sent, "group-offline", "outcome-unknown", "overloaded")) return;
    this.#stopped ??= new Map();
    // A client reports the last failure when it gives up, so they keep the cause if it fits a command that did not run.
    const stop =
      this.#stopped.get(step.machine) ??
      (sent.outcome === "not-applied" ? sent : this.#parts.host.offline("an earlier command got no answer"));
    this.#stopped.set(step.machine, stop);
    return stop;
  }
}
