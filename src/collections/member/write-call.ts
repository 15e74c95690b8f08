import { OwnCall, type Positioned } from "../../groups/index.ts";
import type { Request } from "./access.ts";
import type { OpenWrite } from "./open-writes.ts";

/** How the first attempt of a call can end. */
export interface CallEnds {
  onApplied(call: WriteCall<unknown>): void;
  onFailed(call: WriteCall<unknown>, error: unknown): Promise<Positioned<unknown>>;
}

/** A call that may have to be sent several times. */
export class WriteCall<R> extends OwnCall {
  readonly #ends: CallEnds;
  /** Builds the request again, for a retry. */
  readonly request: () => Request<R>;
  readonly open: OpenWrite<Request<R>>;
  /** The number of its first attempt. */
  readonly first: number;
  readonly signal: AbortSignal | undefined;
  readonly beginUs: number;
  readonly timeoutMs: number;
  /** What the application awaits. */
  promise: Promise<Positioned<R>> | undefined;

  constructor(
    ends: CallEnds,
    request: () => Request<R>,
    open: OpenWrite<Request<R>>,
    first: number,
    signal: AbortSignal | undefined,
    beginUs: number,
    timeoutMs: number,
  ) {
    super();
    this.#ends = ends;
    this.request = request;
    this.open = open;
    this.first = first;
    this.signal = signal;
    this.beginUs = beginUs;
    this.timeoutMs = timeoutMs;
  }

  /** The request of the first attempt. */
  get built(): Request<R> {
    return this.open.item;
  }

  onApplied(): void {
    this.#ends.onApplied(this);
  }

  recover(error: unknown): Promise<Positioned<unknown>> {
    return this.#ends.onFailed(this, error);
  }
}
