import { badOption, type Env, type Logger, type Wait } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";

/** A handle that the node does not create, such as a database, but that counts for its readiness and closes with it. */
export interface NodePart {
  /** The name of the group that it uses. */
  readonly group: string;
  isReady(): boolean;
  whenReady(wait: Wait): Promise<void>;
  /**
   * Lets the calls in flight finish before the groups close. It must end, and never reject.
   *
   * @param signal - ends the wait early
   */
  drain(signal: AbortSignal): Promise<void>;
}

/** What the adapters need from a node, beyond its public API. */
export interface NodeInternals {
  readonly env: Env;
  readonly logger: Logger;
  readonly hasBootstrap: boolean;
  /** The other peers that advertise a stream, whether or not they are connected. */
  producersOf(stream: string): readonly PeerId[];
  /** Makes `when.ready` wait for `work` too, which must end and never reject. */
  delayReady(work: Promise<void>): void;
  /** @returns a function that removes the part */
  addPart(part: NodePart): () => void;
  /**
   * The groups that can come online only once more nodes run a release that joins them: they have never formed, or most
   * voters run without them.
   */
  undeployedGroups(): readonly string[];
  /** Whether the node is an observer that this group rejects as too old. */
  isOutdatedIn(group: string): boolean;
  /** Whether the member of this group has been ready, and is online or in a short election. */
  isInService(group: string): boolean;
  /** Whether the member of this group is offline only because it lacks entries that its leader has. */
  isCatchingUp(group: string): boolean;
  /** Whether this node's disk is full or stuck for this group. */
  cannotStore(group: string): boolean;
  /** Whether the node would be ready if it had not joined these groups. */
  isReadyWithout(groups: readonly string[]): boolean;
  /** Counts a call that a database rejected, or a transaction that runs again after a conflict, for the metrics. */
  countRejection(database: string, reason: string): void;
}

// A global symbol, because the network may come from another copy of the package.
export const INTERNALS = Symbol.for("mosaik.node/1");

/** @throws `bad-option` */
export function internalsOf(network: object): NodeInternals {
  const internals: unknown = Reflect.get(Object(network), INTERNALS);
  if (internals === undefined) throw badOption("network", "must be the result of `await Network.create(...)`");
  return internals as NodeInternals;
}
