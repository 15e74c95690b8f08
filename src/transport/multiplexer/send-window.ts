import type { Clock } from "../../env/index.ts";
import { DecodeError } from "../../wire/index.ts";
import { type CarrierKind, GROUP_CARRIER } from "./carrier-kinds.ts";

/**
 * A stream's unread bytes are limited to what the connection can transfer in this time, which bounds the delay of
 * another stream's heartbeat.
 */
const IN_FLIGHT_US = 500_000;
/**
 * Bytes that are acknowledged so soon after the end of a round trip belong to that round trip. They do not measure the
 * next one.
 */
const BURST_US = 1_000;
/** A measured rate expires after this time, because the connection may have slowed down. */
const PACE_VALID_US = 1_000_000;

/**
 * The send window of a carried stream: the number of bytes that may be sent and not yet read by the receiver. 0 <=
 * `#sent` - `#read` <= `#width` <= `windowBytes`, unless the width has just shrunk.
 *
 * All streams of a carrier share one line, and sent bytes cannot be overtaken. On a slow line a full window takes
 * seconds, and followers of another group would miss their leader meanwhile. So the width follows the pace at which the
 * receiver reads. The pace is measured over a whole round trip, because acknowledgements may arrive in bursts.
 *
 * The window has a minimum, so with 8 busy streams at 100 KB/s, a heartbeat still waits 2.5 s.
 */
export class SendWindow {
  readonly #clock: Clock;
  readonly #kind: CarrierKind;
  /** Bytes that may be in flight. */
  #width: number;
  /** All bytes that were sent since the stream opened. */
  #sent = 0;
  /** All bytes that the receiver has acknowledged since the stream opened. */
  #read = 0;
  /** Time of the last acknowledgement. */
  #reportedUs = 0;
  /** The round trip that is measured. It ends when `#read` reaches `untilRead`. */
  #round = { sinceUs: 0, fromRead: 0, untilRead: 0 };

  constructor(clock: Clock, kind: CarrierKind = GROUP_CARRIER) {
    this.#clock = clock;
    this.#kind = kind;
    this.#width = kind.firstWindowBytes;
  }

  get room(): number {
    return Math.max(0, this.#width - (this.#sent - this.#read));
  }

  /** Called when there are bytes to send after there were none. */
  begin(): void {
    // Fewer unread bytes than this may be read already, because the receiver acknowledges them only later.
    if (this.#sent - this.#read >= this.#kind.creditBytes) return;
    if (this.#clock.monotonicUs() - this.#reportedUs > PACE_VALID_US) this.#width = this.#kind.firstWindowBytes;
    // Bytes that were sent earlier may be read already, and would make the line look faster than it is.
    this.#startMeasuringRound(this.#sent);
  }

  onSent(bytes: number): void {
    this.#sent += bytes;
  }

  /**
   * Called when the receiver acknowledges `bytes` more bytes.
   *
   * @throws DecodeError if they were never sent
   */
  onRead(bytes: number): void {
    this.#read += bytes;
    this.#reportedUs = this.#clock.monotonicUs();
    if (this.#read > this.#sent)
      throw new DecodeError("the peer acknowledged more bytes than the multiplexed stream sent");
    const { sinceUs, fromRead, untilRead } = this.#round;
    const tookUs = this.#clock.monotonicUs() - sinceUs;
    if (tookUs < BURST_US) this.#round.fromRead = Math.max(fromRead, this.#read);
    if (tookUs < BURST_US || this.#read < untilRead) return;
    const width = Math.floor(((this.#read - fromRead) / tookUs) * IN_FLIGHT_US);
    // A few small messages show the round-trip time, but not the pace of the connection.
    const isMeasured = this.#sent - fromRead >= this.#kind.windowBytesMin;
    const widthMin = isMeasured ? this.#kind.windowBytesMin : Math.min(this.#width, this.#kind.firstWindowBytes);
    this.#width = Math.min(this.#kind.windowBytes, Math.max(widthMin, width));
    this.#startMeasuringRound(this.#read);
  }

  /** @param fromRead - value of `#read` from which the pace is measured */
  #startMeasuringRound(fromRead: number): void {
    this.#round = {
      sinceUs: this.#clock.monotonicUs(),
      fromRead,
      untilRead: Math.max(this.#sent, fromRead + 1),
    };
  }
}
