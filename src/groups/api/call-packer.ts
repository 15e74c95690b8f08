import { type Clock, LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { commandTracer } from "../../tracing/index.ts";
import { ByteWriter } from "../../wire/index.ts";
import { CallPack, type PackedCallers } from "../calls/call-pack.ts";
import type { GroupMember } from "../member/group-member.ts";

/**
 * A buffer is replaced once this much of it is used. Each is twice as large as the last, so a group that writes little
 * holds little.
 */
const BUFFER_BYTES = { min: 1024, max: 64 * 1024 } as const;
/** The share of a buffer that is left for the last command. A larger one makes the buffer grow. */
const SPARE_SHARE = 1 / 8;

export interface CallPackerOptions {
  readonly clock: Clock;
  readonly member: GroupMember;
  readonly selfId: PeerId;
}

/**
 * Encodes the calls that a higher layer of this library makes for the application, and submits those of one tick as a
 * `CallPack`. It accepts only calls that `execute` would submit without further checks, so `execute` remains the one
 * place that reports errors, waits for permission, and traces.
 */
export class CallPacker {
  readonly #options: CallPackerOptions;
  #bufferBytes: number = BUFFER_BYTES.min;
  #writer = new ByteWriter(0);
  /** The bytes that the length of the last command took. The next one probably needs as many. */
  #lengthBytes = 1;

  constructor(options: CallPackerOptions) {
    this.#options = options;
  }

  /** True if another call of these callers can join their pack. */
  isOpenFor(callers: PackedCallers): boolean {
    return this.#options.member.proposer.openPack?.callers === callers;
  }

  /**
   * Submits their next call.
   *
   * @param callers - new ones, unless `isOpenFor` is true for them
   * @param timeoutMs - the same for all calls of a pack
   * @returns false if nothing was submitted, and the call has to go through `execute`
   */
  add(callers: PackedCallers, timeoutMs: number): boolean {
    const { member, clock } = this.#options;
    const { proposer } = member;
    let pack = this.isOpenFor(callers) ? proposer.openPack : undefined;
    if (!proposer.acceptsPacked(0) || (pack === undefined && !this.#mayStartPack())) return false;
    const writer = this.#writer;
    const start = writer.length;
    const bytes = this.#encodeNextCommand(callers) ? writer.length - start - 1 : 0;
    if (bytes === 0 || !proposer.acceptsPacked(bytes)) {
      // The buffer may have grown for this command.
      this.#replaceBuffer();
      return false;
    }
    if (pack === undefined) {
      const timing = { beginUs: clock.monotonicUs(), timeoutMs, stats: member.stats };
      pack = new CallPack(callers, { bytes: writer.buffer, start }, timing);
      member.sendSoon();
    }
    pack.add(writer.buffer, writer.length);
    proposer.enqueuePacked(pack, bytes);
    if (writer.length > this.#bufferBytes * (1 - SPARE_SHARE)) {
      this.#bufferBytes = Math.min(BUFFER_BYTES.max, 2 * this.#bufferBytes);
      this.#replaceBuffer();
    }
    return true;
  }

  #mayStartPack(): boolean {
    const { member, selfId } = this.#options;
    if (commandTracer.isActive || member.isClosed || member.failure !== undefined) return false;
    // The timeout of a pack could not wait for the group to form.
    if (member.raftNode === undefined) return false;
    return member.compatibility.isComplete && member.roles.admits("write", selfId);
  }

  /**
   * Appends a batch with their next command.
   *
   * @returns false if it cannot be encoded
   */
  #encodeNextCommand(callers: PackedCallers): boolean {
    const writer = this.#writer.u8(1);
    const lengthAt = writer.length;
    for (let count = this.#lengthBytes; count > 0; count--) writer.u8(0);
    try {
      callers.writeNext(writer);
    } catch {
      return false;
    }
    if (writer.length - lengthAt - this.#lengthBytes > LIMITS.commandBytesMax) return false;
    this.#lengthBytes = writer.insertLength(lengthAt, this.#lengthBytes);
    return true;
  }

  /** Calls in flight refer to the old buffer, so it is never written again. */
  #replaceBuffer(): void {
    this.#writer = new ByteWriter(this.#bufferBytes);
    this.#options.member.proposer.closePack();
  }
}
