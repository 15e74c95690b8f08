import { type Env, LIMITS, type Timer } from "../../env/index.ts";
import type { HostProbe } from "../types.ts";

/** TCP keep-alive, as libuv configures it. */
const INTERVAL_MS = 1_000;
const MISSES_MAX = 10;

/** What a packet finds at an address: the environment of the listening process, a closed port, or no host. */
export type ProbeAnswer = Env | "refused" | "none";

/** A `HostProbe` in a `MemoryNetwork`. It carries no bytes, so it needs no pipes. */
export class MemoryProbe implements HostProbe {
  state: HostProbe["state"] = "connecting";
  readonly #env: Env;
  readonly #send: () => ProbeAnswer;
  #timer: Timer | undefined;
  #listener: Env | undefined;
  #isDropped = false;
  #misses = 0;

  constructor(env: Env, send: () => ProbeAnswer) {
    this.#env = env;
    this.#send = send;
    this.#probeAndReschedule();
  }

  close(): void {
    this.#timer?.cancel();
    this.state = this.#listener === undefined ? "failed" : "closed";
  }

  #probeAndReschedule(): void {
    const answer = this.#send();
    this.#misses = answer === "none" ? this.#misses + 1 : 0;
    if (answer === "refused" || this.#misses > MISSES_MAX) return this.close();
    if (answer !== "none") {
      if (this.#listener === undefined) this.#connect(answer);
      else if (answer !== this.#listener || this.#isDropped) return this.close();
    }
    this.#timer = this.#env.after(INTERVAL_MS, () => this.#probeAndReschedule());
  }

  /** A paused process accepts the connection only when it resumes, and drops it when no handshake follows. */
  #connect(listener: Env): void {
    this.#listener = listener;
    this.state = "open";
    const drop = (): void => {
      this.#isDropped = true;
    };
    listener.after(0, () => listener.after(LIMITS.handshakeTimeoutMs, drop));
  }
}
