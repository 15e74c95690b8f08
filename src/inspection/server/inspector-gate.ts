import { bareCredentials, type Credentials, type NetworkGate, type PeerVerdict } from "../../discovery/index.ts";
import { type Clock, LIMITS, type ProblemReporter, type Scope } from "../../env/index.ts";
import { ConfigMismatchReporter, isLoopbackAddress } from "../../transport/index.ts";
import { CLOSE, type Link } from "../../wire/index.ts";
import type { ShownTickets } from "../frames.ts";

/** Who may inspect a node. `network.update` can change this, so it is read for each link and each request. */
export interface InspectorPolicy {
  readonly admission: Pick<NetworkGate, "isRequired" | "admits" | "decide">;
  /**
   * True if a secret or a ticket is required. Tags and `where` do not count, because a client can claim anything about
   * itself.
   */
  readonly needsProof: () => boolean;
}

export interface InspectorGateOptions extends InspectorPolicy {
  readonly clock: Clock;
  readonly scope: Scope;
  readonly problems: ProblemReporter;
}

/** A client has a new id on each start, so it cannot retry to collect a late verdict. It waits this long instead. */
const UNDECIDED = { waitsMs: 3_000, againMs: 250 };
/**
 * The limit on links awaiting admission. The oldest is evicted, so idle unauthenticated peers cannot lock others out.
 */
export const WAITING_MAX = 64;
/** An inspector that is sent away gets this long to read the reason. */
const GOODBYE_MS = 500;

export const NOT_LOCAL = {
  code: CLOSE.unknownPeer,
  reason: "without a secret, only local clients may inspect this node",
} as const;
/** These reasons reveal nothing about the rule to an unauthenticated peer. */
const REFUSED = { code: CLOSE.notAdmitted, reason: "this peer is not admitted" } as const;
const NOT_YET = { code: CLOSE.undecided, reason: "this peer is not admitted yet; try again later" } as const;

/** Applies the network's `require` to inspectors. The endpoint cuts the links of an inspector whose admission ends. */
export class InspectorGate {
  readonly #options: InspectorGateOptions;
  readonly #refusals: ConfigMismatchReporter;
  /** The oldest comes first. Each has the function that ends its deadline. */
  readonly #waiting = new Map<Link, () => void>();

  constructor(options: InspectorGateOptions) {
    this.#options = options;
    this.#refusals = new ConfigMismatchReporter(options.clock, options.problems, "admission/visitor/");
  }

  /** Whether an inspector may come from this address at all. */
  isOpenTo(address: string): boolean {
    return this.#options.needsProof() || isLoopbackAddress(address);
  }

  /** Holds a new link until `authorize` admits it. Returns false if there is no rule to wait for. */
  hold(link: Link): boolean {
    if (!this.#options.admission.isRequired) return false;
    const [oldest] = this.#waiting.keys();
    if (oldest !== undefined && this.#waiting.size >= WAITING_MAX) this.#rejectLink(oldest, NOT_YET);
    const deadline = this.#options.scope.after(LIMITS.handshakeTimeoutMs, () => this.#rejectLink(link, NOT_YET));
    this.#waiting.set(link, () => deadline.cancel());
    return true;
  }

  release(link: Link): void {
    this.#waiting.get(link)?.();
    this.#waiting.delete(link);
  }

  /** Asks the rule. Closes the link unless the inspector is admitted. Rejects only if the node closes. */
  async authorize(link: Link, shown: Credentials): Promise<boolean> {
    const verdict = await decideOn(() => this.#options.admission.decide(shown), this.#options);
    if (verdict.type === "refused") this.#reportNotAdmitted(link, verdict.reason);
    if (verdict.type !== "admitted") this.#rejectLink(link, verdict.type === "refused" ? REFUSED : NOT_YET);
    this.release(link);
    return link.isOpen;
  }

  /** Checks a client before each response, and closes the link if it is no longer admitted. */
  lets(link: Link): boolean {
    if (!this.isOpenTo(link.remoteAddress)) this.#rejectLink(link, NOT_LOCAL);
    else if (!this.#options.admission.admits(link.remoteId)) this.#rejectLink(link, REFUSED);
    return link.isOpen;
  }

  #rejectLink(link: Link, { code, reason }: { readonly code: number; readonly reason: string }): void {
    this.release(link);
    void link.close(code, reason, GOODBYE_MS);
  }

  #reportNotAdmitted(link: Link, reason: string): void {
    // The port of an incoming connection is different each time.
    const who = `an inspection client from ${link.remoteAddress.replace(/:\d+$/, "")}, such as \`mosaik status\`,`;
    const message = `${who} is not admitted (${reason}): give it a ticket that \`require\` accepts`;
    this.#refusals.report(link, { ...REFUSED, by: "us" }, message);
  }
}

/** What a rule sees of an inspector. */
export function credentialsOf({ remoteId }: Pick<Link, "remoteId">, shown?: ShownTickets): Credentials {
  return { ...bareCredentials(remoteId, shown?.tickets ?? []), tags: shown?.tags ?? [] };
}

/** Asks a rule until it has decided, or until the inspector has waited long enough. Rejects only if the node closes. */
export async function decideOn(
  decide: () => PeerVerdict | Promise<PeerVerdict>,
  { clock, scope }: Pick<InspectorGateOptions, "clock" | "scope">,
  waitsMs = UNDECIDED.waitsMs,
): Promise<PeerVerdict> {
  const endUs = clock.monotonicUs() + waitsMs * 1_000;
  for (;;) {
    const verdict = await decide();
    if (verdict.type !== "undecided" || clock.monotonicUs() >= endUs) return verdict;
    await scope.sleep(UNDECIDED.againMs);
  }
}
