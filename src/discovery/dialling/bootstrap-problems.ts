import { DEPLOY_QUIET_MS } from "../../env/index.ts";
import { DialError, isLoopbackAddress } from "../../transport/index.ts";
import { CLOSE } from "../../wire/index.ts";
import type { BootstrapAddressesInit } from "./bootstrap-addresses.ts";
import { describeFailure, problemText, unreachedText, withoutListenText } from "./bootstrap-error-texts.ts";
import { type BootstrapItem, type BootstrapSource, isOurselves, sourcesOf } from "./bootstrap-items.ts";
import { isRefusedWith } from "./retry-after-rejection.ts";

/** A source is reported after this many failures in a row. Peers that start together miss each other once or twice. */
const WARN_AFTER_FAILURES = 3;
/** The log shows the problem after this time, because hosts that start together may take that long. */
const QUIET_MS = 10_000;

interface BootstrapProblemsInit
  extends Pick<BootstrapAddressesInit, "logger" | "problems" | "hasRandomPort" | "hasNeighbours"> {
  readonly items: () => readonly BootstrapItem[];
}

/** Begins and ends the `no-bootstrap` problem of each item. */
export class BootstrapProblems {
  readonly #init: BootstrapProblemsInit;

  constructor(init: BootstrapProblemsInit) {
    this.#init = init;
  }

  /**
   * Ends the problem of an address at which a new peer appears to listen, because the next dial may be many seconds
   * away. The address does not count as answered, so the problem returns if that dial fails.
   */
  onJoined(addresses: readonly string[]): void {
    const isListening = ({ address }: BootstrapSource): boolean => {
      const port = address.slice(address.lastIndexOf(":"));
      return isLoopbackAddress(address) ? addresses.some((one) => one.endsWith(port)) : addresses.includes(address);
    };
    for (const bootstrap of this.#init.items()) {
      if (bootstrap.problem === undefined || bootstrap.rendezvous !== undefined) continue;
      if ([...bootstrap.sources.values()].some(isListening)) this.clear(bootstrap);
    }
  }

  /** A record whose node is gone is no problem, unless it is all that keeps this node from forming groups. */
  reportSearch(bootstrap: BootstrapItem): void {
    const { rendezvous, sources, text } = bootstrap;
    // Behind a different NAT, another node may have this node's private address.
    const hasFailed = ({ failures, isSelf }: BootstrapSource): boolean => isSelf || failures >= WARN_AFTER_FAILURES;
    const isStuck = sources.size > 0 && [...sources.values()].every(hasFailed) && !isOurselves(bootstrap);
    const problem =
      rendezvous?.problem ?? (isStuck && !this.#init.hasNeighbours() ? unreachedText(bootstrap) : undefined);
    if (problem === undefined) return this.clear(bootstrap);
    bootstrap.problem = problem;
    const diagnosis = { code: "no-node", summary: `no node was found with \`${text}\`` } as const;
    const message = `this node cannot find others with \`${text}\`: ${problem}; it keeps trying`;
    this.#init.problems.begin("no-bootstrap", text, message, { quietMs: QUIET_MS, diagnosis });
  }

  /** Clears the problem of an item. */
  clear(bootstrap: BootstrapItem): void {
    if (bootstrap.problem === undefined) return;
    bootstrap.problem = undefined;
    this.#init.problems.end("no-bootstrap", bootstrap.text);
  }

  /**
   * Reports an item that leads to no peer. One unresponsive address of a name is not reported while another one
   * answers.
   */
  reportUnreachable(bootstrap: BootstrapItem, failures: number, cause: unknown): void {
    const fields = { address: bootstrap.text, problem: describeFailure(cause), failures };
    const isGood = [...bootstrap.sources.values()].some((source) => source.hasAnswered && source.failures === 0);
    const isBad = failures >= WARN_AFTER_FAILURES && !isGood && !isOurselves(bootstrap);
    this.#init.logger.debug(fields, "bootstrap address cannot be reached");
    if (!isBad) return;
    bootstrap.problem = fields.problem;
    // The problem `refused` says what to do then.
    if (isRefusedWith(cause, CLOSE.notAdmitted)) return this.clear(bootstrap);
    const summary = `no node answered at ${bootstrap.text} (${describeFailure(cause)})`;
    const diagnosis = isRefusedWith(cause, CLOSE.undecided) ? undefined : ({ code: "no-node", summary } as const);
    const text = (this.#mayLackListen(cause) ? withoutListenText : problemText)(bootstrap, cause);
    const mayBeRestarting = [...bootstrap.sources.values()].some((source) => source.hasAnswered && source.isSilent);
    const quietMs = mayBeRestarting && this.#init.hasNeighbours() ? DEPLOY_QUIET_MS : QUIET_MS;
    this.#init.problems.begin("no-bootstrap", bootstrap.text, text, { quietMs, diagnosis });
  }

  /** Copies of an application that sets no `listen` all dial ports on which none of them listens. */
  #mayLackListen(cause: unknown): boolean {
    const { hasRandomPort = false, hasNeighbours } = this.#init;
    const isUnanswered = cause instanceof DialError && cause.failure === "unreachable";
    return (
      hasRandomPort && isUnanswered && !hasNeighbours() && !sourcesOf(this.#init.items()).some((one) => one.hasAnswered)
    );
  }
}
