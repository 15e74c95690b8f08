import type { Clock } from "../../env/index.ts";
import type { Term } from "../../raft/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import { REPORT_EVERY_MS, STEP_MS } from "../leader/wall-clocks.ts";
import { TIME_MS_MAX } from "../log/entry-codec.ts";
import type { MemberFrame } from "../peers/frames.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { RaftNode } from "./raft-node.ts";

/** One reading of a leader's wall clock. A later one has a higher term, or a higher serial in the same term. */
interface Report {
  readonly term: Term;
  readonly serial: number;
  /** That clock minus the local monotonic clock. */
  offsetMs: number;
}

type Node = Pick<RaftNode, "incarnation" | "isLeader" | "role" | "term" | "voters">;

/**
 * The leader's wall clock as this member knows it, so that local reads agree with the log on what has expired. The
 * leader reports it to its connections, and each member passes it on to those that fetch its log. A report advances on
 * the local monotonic clock until the next one arrives, so it outlasts an outage, and no other wall clock matters.
 */
export class LeaderClock {
  readonly #node: Node;
  readonly #clock: Clock;
  readonly #connections: MemberContext["connections"];
  /** The report that each connection got last. */
  readonly #sent = new WeakMap<MemberConnection, Report>();
  readonly #fetchers = new WeakSet<MemberConnection>();
  #latest: Report | undefined;
  #reportedAtMs = 0;
  /** A copy of `isLeader`, because every read needs it. */
  #leads = false;

  constructor(node: Node, { env, connections }: MemberContext) {
    this.#node = node;
    this.#clock = env.clock;
    this.#connections = connections;
  }

  /** This member's own wall clock while it leads, and until it has a report. */
  get nowMs(): number {
    const latest = this.#latest;
    if (latest === undefined || this.#leads) return this.#clock.wallMs();
    return Math.floor(this.#clock.monotonicUs() / 1_000 + latest.offsetMs);
  }

  /** Reads the wall clock for an entry. If it has stepped, the members get a report before that entry. */
  stamp(): number {
    this.reportIfDue();
    return validTime(this.#clock.wallMs());
  }

  /** Must be called when this member gains or loses the leadership. */
  reportIfDue(): void {
    this.#leads = this.#node.isLeader;
    if (!this.#leads) return;
    const [latest, { term }, atMs] = [this.#latest, this.#node, this.#clock.monotonicMs()];
    const offsetMs = this.#clock.wallMs() - atMs;
    const isSteady = latest?.term === term && Math.abs(offsetMs - latest.offsetMs) <= STEP_MS;
    if (isSteady && atMs - this.#reportedAtMs < REPORT_EVERY_MS) return;
    this.#latest = { term, serial: (latest?.serial ?? 0) + 1, offsetMs };
    this.#reportedAtMs = atMs;
    for (const connection of this.#connections.all) this.#sendIfNew(connection);
  }

  onConnection(connection: MemberConnection): void {
    this.#sent.delete(connection);
    if (this.#node.isLeader) this.#sendIfNew(connection);
  }

  /** Called before the entries are sent, so that member knows the clock before it goes online. */
  onFetch(connection: MemberConnection): void {
    this.#fetchers.add(connection);
    this.#sendIfNew(connection);
  }

  onReport(
    from: MemberConnection,
    { incarnation, term, serial, wallMs }: MemberFrame & { type: "leader-clock" },
  ): void {
    const node = this.#node;
    // A member without a vote may not know the voters yet, and trusts others with its whole log anyway.
    if (incarnation !== node.incarnation || (node.role === "voter" && !node.voters.includes(from.member))) return;
    const [latest, offsetMs] = [this.#latest, wallMs - this.#clock.monotonicMs()];
    const order = latest === undefined ? 1 : term - latest.term || serial - latest.serial;
    // Of two copies, the one that shows the later time was delayed less.
    if (order === 0 && latest !== undefined) latest.offsetMs = Math.max(latest.offsetMs, offsetMs);
    if (order <= 0) return;
    this.#latest = { term, serial, offsetMs };
    for (const connection of this.#connections.all) if (this.#fetchers.has(connection)) this.#sendIfNew(connection);
  }

  #sendIfNew(connection: MemberConnection): void {
    const [latest, { incarnation }] = [this.#latest, this.#node];
    if (latest === undefined || this.#sent.get(connection) === latest) return;
    this.#sent.set(connection, latest);
    const { term, serial } = latest;
    connection.send({ type: "leader-clock", incarnation, term, serial, wallMs: validTime(this.nowMs) });
  }
}

function validTime(wallMs: number): number {
  return Math.min(Math.max(0, Math.floor(wallMs)), TIME_MS_MAX);
}
