import { type Beat, HibernationHeartbeat, type RestSession } from "../../../src/raft/index.ts";
import { type Exploration, explore, type ModelStep } from "./explore.ts";

// Two nodes run the real `HibernationHeartbeat`. Node 0 leads group 0, node 1 leads group 1, and each follows in the other group. A leader and its follower are a quorum,
// and so are the follower and a third voter, which is elected as soon as the follower moves on. Any beat that was ever sent may arrive at any time, or never.

export type RestViolation = "two leases overlap" | "a dead leader is heard";

/** A deliberate mistake, which the search must find. */
export type RestProblem =
  | "a follower votes without leaving its seat"
  | "a leader stops without releasing its seat"
  | "changes are sent only once"
  | "a restarted node keeps its session id"
  | "a lease runs from the arrival of the echo";

export interface RestBounds {
  readonly beats: number;
  readonly offers: number;
  /** Restarts, timeouts, wake-ups, votes and stopped leaders, in total. */
  readonly faults: number;
  readonly groups: readonly Side[];
  readonly problem?: RestProblem;
}

type Side = 0 | 1;
type Session = RestSession<Side, Side>;

interface Group {
  /** The seat at the leader and at the follower, or 0 while that member is awake. */
  led: number;
  followed: number;
  isStopped: boolean;
  /** When the follower voted in a later term. */
  votedMs: number | undefined;
}

interface Sent {
  readonly by: Side;
  readonly beat: Beat<Side>;
  /** The group that the sender led had stopped by then. */
  readonly isAfterStop: boolean;
}

interface World {
  readonly sessions: [Session, Session];
  readonly groups: [Group, Group];
  readonly ids: [number, number];
  readonly left: { beats: number; offers: number; faults: number };
  sent: readonly Sent[];
  /** Jumps after each vote, which is the worst case for a lease. */
  nowMs: number;
}

const SESSIONS_MAX = 3;
const LEASE_MS = 10;
/** A new leader waits this long after its election. */
const WAIT_MS = 11;
const other = (side: Side): Side => (side === 0 ? 1 : 0);

/** One step, on a copy of the world. */
class Move {
  readonly world: World;
  violation: RestViolation | undefined;
  readonly #problem: RestProblem | undefined;

  constructor({ sessions, groups, ids, left, sent, nowMs }: World, problem: RestProblem | undefined) {
    this.world = {
      sessions: [copyOf(sessions[0]), copyOf(sessions[1])],
      groups: [{ ...groups[0] }, { ...groups[1] }],
      ids: [...ids],
      left: { ...left },
      sent,
      nowMs,
    };
    this.#problem = problem;
  }

  offer(side: Side): void {
    this.world.groups[side].led = this.#on(side, (pair) => pair.offer(side, side));
  }

  send(by: Side): void {
    const { world } = this;
    const whole = this.#on(by, (pair) => pair.beat(world.nowMs));
    const isOnce = this.#problem === "changes are sent only once";
    const beat = isOnce ? { ...whole, changes: whole.changes.filter(({ since }) => since === whole.number) } : whole;
    world.sent = [...world.sent, { by, beat, isAfterStop: world.groups[by].isStopped }];
  }

  deliver({ by, beat, isAfterStop }: Sent): void {
    const { groups, nowMs } = this.world;
    const side = other(by);
    this.#on(side, (pair) => {
      if (!pair.onBeat(beat, nowMs)) return;
      if (isAfterStop && groups[by].followed !== 0) this.violation = "a dead leader is heard";
      this.#checkLease(side, pair);
    });
  }

  wakeLeader(side: Side): void {
    this.#on(side, (pair) => pair.release(this.world.groups[side].led));
    this.world.groups[side].led = 0;
  }

  wakeFollower(group: Side): void {
    this.#on(other(group), (pair) => pair.leave(this.world.groups[group].followed));
    this.world.groups[group].followed = 0;
  }

  stopLeader(side: Side): void {
    if (this.#problem !== "a leader stops without releasing its seat") this.wakeLeader(side);
    this.world.groups[side].isStopped = true;
  }

  vote(group: Side): void {
    if (this.#problem !== "a follower votes without leaving its seat") this.wakeFollower(group);
    this.world.groups[group].votedMs = this.world.nowMs;
    this.world.nowMs += 2 * LEASE_MS;
  }

  timeOut(side: Side): void {
    this.#on(side, (pair) => pair.reset());
  }

  /** The node forgets its seats and its leadership, but not its vote. */
  restart(side: Side): void {
    const { groups, sessions, ids } = this.world;
    if (this.#problem !== "a restarted node keeps its session id") ids[side]++;
    sessions[side] = freshSession(ids[side]);
    Object.assign(groups[side], { led: 0, isStopped: true });
    groups[other(side)].followed = 0;
  }

  #checkLease(side: Side, pair: HibernationHeartbeat<Side, Side>): void {
    const { led, votedMs } = this.world.groups[side];
    const confirmedMs = pair.confirmedMs(led);
    const isLate = this.#problem === "a lease runs from the arrival of the echo" && Number.isFinite(confirmedMs);
    const untilMs = (isLate ? this.world.nowMs : confirmedMs) + LEASE_MS;
    if (votedMs !== undefined && untilMs > votedMs + WAIT_MS) this.violation = "two leases overlap";
  }

  #on<T>(side: Side, act: (pair: HibernationHeartbeat<Side, Side>) => T): T {
    const { sessions, groups, ids } = this.world;
    const pair: HibernationHeartbeat<Side, Side> = new HibernationHeartbeat<Side, Side>(
      {
        drawId: () => ++ids[side],
        onOffer: (group, seat) => {
          if (groups[group].votedMs !== undefined || groups[group].followed !== 0) return undefined;
          groups[group].followed = seat;
          return group;
        },
        // Like a real member, it reads the seat's times and ends the seat itself.
        onEnd: (group) => {
          if (group === side) this.#checkLease(side, pair);
          if (group === side) pair.release(groups[group].led);
          else pair.leave(groups[group].followed);
          groups[group][group === side ? "led" : "followed"] = 0;
        },
      },
      sessions[side],
    );
    const result = act(pair);
    sessions[side] = pair.session;
    return result;
  }
}

function* stepsFrom(world: World, bounds: RestBounds): Generator<ModelStep<World, RestViolation>> {
  const moves: [action: string, cost: keyof World["left"] | undefined, play: (move: Move) => void][] = [];
  for (const [at, sent] of world.sent.entries()) moves.push([`beat ${at} arrives`, undefined, (m) => m.deliver(sent)]);
  for (const side of [0, 1] as const) {
    moves.push([`node ${side} sends beat ${world.sent.length}`, "beats", (m) => m.send(side)]);
    moves.push([`node ${side} times out`, "faults", (m) => m.timeOut(side)]);
    moves.push([`node ${side} restarts`, "faults", (m) => m.restart(side)]);
  }
  for (const group of bounds.groups) {
    const { led, followed, isStopped, votedMs } = world.groups[group];
    if (!isStopped && led === 0) moves.push([`leader ${group} offers`, "offers", (m) => m.offer(group)]);
    if (!isStopped && led !== 0) moves.push([`leader ${group} wakes`, "faults", (m) => m.wakeLeader(group)]);
    if (!isStopped) moves.push([`leader ${group} stops`, "faults", (m) => m.stopLeader(group)]);
    if (followed !== 0) moves.push([`follower ${group} wakes`, "faults", (m) => m.wakeFollower(group)]);
    if (votedMs === undefined) moves.push([`follower ${group} votes`, "faults", (m) => m.vote(group)]);
  }
  for (const [action, cost, play] of moves) {
    if (cost !== undefined && world.left[cost] === 0) continue;
    const move = new Move(world, bounds.problem);
    if (cost !== undefined) move.world.left[cost]--;
    play(move);
    // Duplicates of the first beats of two sessions can start new sessions endlessly.
    if (move.violation === undefined && Math.max(...move.world.ids) > SESSIONS_MAX) continue;
    yield { action, state: move.world, ...(move.violation && { violation: move.violation }) };
  }
}

/** A state is good if every group hibernates on both nodes, with a confirmed seat. */
export function exploreRest(bounds: RestBounds, statesMax?: number): Exploration<RestViolation> {
  const awake = (): Group => ({ led: 0, followed: 0, isStopped: false, votedMs: undefined });
  const { beats, offers, faults } = bounds;
  const start: World = {
    sessions: [freshSession(1), freshSession(1)],
    groups: [awake(), awake()],
    ids: [1, 1],
    left: { beats, offers, faults },
    sent: [],
    nowMs: 0,
  };
  const isGood = ({ groups, sessions }: World): boolean =>
    bounds.groups.every((side) => {
      const { led, followed } = groups[side];
      return followed !== 0 && led === followed && sessions[side].changes.length === 0;
    });
  const model = { start, stepsFrom: (world: World) => stepsFrom(world, bounds), keyOf, isGood };
  return explore(model, ["two leases overlap", "a dead leader is heard"], statesMax);
}

function keyOf({ sessions, groups, left, sent, nowMs }: World): string {
  const changesOf = (changes: Beat<Side>["changes"]): string[] => changes.map((c) => `${c.type[0]}${c.since}${c.seat}`);
  const sides = sessions.map((s) => {
    const times = [s.echoed, ...s.unechoed].map(({ number, ms }) => `${number}@${ms}`);
    const seats = [[...s.led.keys()], [...s.followed.keys()]].join("/");
    return [s.id, s.peer, s.sent, s.received, s.lastSeat, times, changesOf(s.changes), seats].join(";");
  });
  const beats = sent.map(({ by, beat: b, isAfterStop }) =>
    [by, b.from, b.to, b.number, b.echo, changesOf(b.changes), +isAfterStop].join(""),
  );
  const members = groups.map((g) => [g.led, g.followed, +g.isStopped, g.votedMs]);
  return [...sides, members, beats.sort(), left.offers, left.faults, nowMs].join("|");
}

function freshSession(id: number): Session {
  return new HibernationHeartbeat<Side, Side>({ drawId: () => id, onOffer: () => undefined, onEnd: () => {} }).session;
}

function copyOf(session: Session): Session {
  const { unechoed, changes, led, followed } = session;
  return { ...session, unechoed: [...unechoed], changes: [...changes], led: new Map(led), followed: new Map(followed) };
}
