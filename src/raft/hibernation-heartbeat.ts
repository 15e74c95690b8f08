/**
 * One heartbeat between two nodes, which replaces the heartbeats of all their hibernating groups. It is pure, and
 * `test/sim/model` explores it.
 *
 * A *seat* is an agreement between a leader and one follower: neither will take a Raft step without ending the seat
 * first. Each beat repeats all changes to the seats that the peer has not acknowledged. So a beat is complete in
 * itself, however many others are lost or overtaken, and it means "every seat that I have not ended still stands". For
 * a follower that is a heartbeat. For a leader it is a reply to the beat that it echoes.
 */

/**
 * A change to a seat. `release` comes from its leader, and `leave` from its follower, which also declines an offer that
 * way.
 */
export type SeatChange<Offer> = {
  /** The number of the first beat that carried this change. */
  readonly since: number;
  /** Numbered by the leader's node. */
  readonly seat: number;
} & ({ readonly type: "offer"; readonly offer: Offer } | { readonly type: "release" | "leave" });

export interface Beat<Offer> {
  /** The sender's session. A node that forgets its seats starts a new one. */
  readonly from: number;
  /** The receiver's session, or 0 if the sender has not heard from it. */
  readonly to: number;
  readonly number: number;
  /** The number of the last beat that the sender received. */
  readonly echo: number;
  readonly changes: readonly SeatChange<Offer>[];
}

/** One node's side of a session, as plain data. Times are on this node's clock. */
export interface RestSession<Offer, Holder> {
  readonly id: number;
  peer: number;
  sent: number;
  received: number;
  /** When the last beat arrived. */
  heardMs: number;
  /** The last beat that the peer echoed, and when it was sent. */
  echoed: { readonly number: number; readonly ms: number };
  unechoed: { readonly number: number; readonly ms: number }[];
  changes: SeatChange<Offer>[];
  lastSeat: number;
  readonly led: Map<number, { readonly holder: Holder; readonly since: number }>;
  readonly followed: Map<number, Holder>;
}

export interface RestEvents<Offer, Holder> {
  /** Returns a positive number that this node has never used as a session id, not even before a restart. */
  drawId(): number;
  /** Returns the follower that takes the seat, or undefined to decline it. */
  onOffer(offer: Offer, seat: number): Holder | undefined;
  /** The peer or a new session is ending this seat. Its times can still be read during the call. */
  onEnd(holder: Holder): void;
}

const NEVER = Number.NEGATIVE_INFINITY;
/** Later beats are dated by the last recorded one, which only shortens a lease. */
const UNECHOED_MAX = 64;

export class HibernationHeartbeat<Offer, Holder> {
  readonly #events: RestEvents<Offer, Holder>;
  #session: RestSession<Offer, Holder>;

  /** @param session - for the model, which continues from copies */
  constructor(events: RestEvents<Offer, Holder>, session: RestSession<Offer, Holder> = newSession(events.drawId())) {
    this.#events = events;
    this.#session = session;
  }

  get session(): Readonly<RestSession<Offer, Holder>> {
    return this.#session;
  }

  /** True while there are seats, or changes that the peer has yet to acknowledge. */
  get needsBeats(): boolean {
    const { led, followed, changes } = this.#session;
    return led.size + followed.size + changes.length > 0;
  }

  /**
   * Offers a seat to the peer with the next beat.
   *
   * @returns its number
   */
  offer(offer: Offer, holder: Holder): number {
    const session = this.#session;
    const seat = ++session.lastSeat;
    const since = session.sent + 1;
    session.led.set(seat, { holder, since });
    session.changes.push({ type: "offer", since, seat, offer });
    return seat;
  }

  /** A leader must call this before it takes a step or stops. */
  release(seat: number): void {
    const { led, changes, sent } = this.#session;
    if (led.delete(seat)) changes.push({ type: "release", since: sent + 1, seat });
  }

  /** A follower must call this before it takes a step or stops. */
  leave(seat: number): void {
    const { followed, changes, sent } = this.#session;
    if (followed.delete(seat)) changes.push({ type: "leave", since: sent + 1, seat });
  }

  /**
   * A time at or after which the follower of this seat was still in the offered term. `-Infinity` until it has taken
   * the seat.
   */
  confirmedMs(seat: number): number {
    const { led, echoed } = this.#session;
    return echoed.number >= (led.get(seat)?.since ?? Number.POSITIVE_INFINITY) ? echoed.ms : NEVER;
  }

  /** Returns the next beat to send. */
  beat(nowMs: number): Beat<Offer> {
    const session = this.#session;
    const number = ++session.sent;
    if (session.unechoed.length < UNECHOED_MAX) session.unechoed.push({ number, ms: nowMs });
    return { from: session.id, to: session.peer, number, echo: session.received, changes: [...session.changes] };
  }

  /**
   * Beats may be lost, duplicated, delayed or reordered.
   *
   * @returns false if this one was ignored
   */
  onBeat(beat: Beat<Offer>, nowMs: number): boolean {
    const { id, peer } = this.#session;
    const isNewPeer = peer !== 0 && beat.from !== peer;
    // A peer that addresses a forgotten session gets no echo, so it soon starts a new one.
    if (beat.to !== 0 && (beat.to !== id || isNewPeer)) return false;
    if (isNewPeer) this.reset();
    const session = this.#session;
    if (beat.number <= session.received || beat.echo > session.sent) return false;
    session.peer = beat.from;
    // Changes come first, because this beat says nothing for the seats that it ends.
    for (const change of beat.changes) if (change.since > session.received) this.#applySeatChange(change);
    session.received = beat.number;
    session.heardMs = nowMs;
    if (beat.to !== 0 && beat.echo > session.echoed.number) this.#onEcho(beat.echo);
    return true;
  }

  /** Ends all seats and starts a new session. Called when the peer has been silent for too long. */
  reset(): void {
    const { led, followed } = this.#session;
    for (const { holder } of [...led.values()]) this.#events.onEnd(holder);
    for (const holder of [...followed.values()]) this.#events.onEnd(holder);
    this.#session = newSession(this.#events.drawId());
  }

  #applySeatChange(change: SeatChange<Offer>): void {
    const { led, followed, changes, sent } = this.#session;
    const { seat } = change;
    if (change.type === "offer") {
      const holder = followed.has(seat) ? undefined : this.#events.onOffer(change.offer, seat);
      if (holder !== undefined) followed.set(seat, holder);
      else changes.push({ type: "leave", since: sent + 1, seat });
      return;
    }
    const holder = change.type === "leave" ? led.get(seat)?.holder : followed.get(seat);
    if (holder !== undefined) this.#events.onEnd(holder);
    (change.type === "leave" ? led : followed).delete(seat);
  }

  #onEcho(echo: number): void {
    const session = this.#session;
    const { ms } = session.unechoed.findLast(({ number }) => number <= echo) ?? session.echoed;
    session.echoed = { number: echo, ms };
    session.unechoed = session.unechoed.filter(({ number }) => number > echo);
    if (session.changes.length > 0) session.changes = session.changes.filter(({ since }) => since > echo);
  }
}

function newSession<Offer, Holder>(id: number): RestSession<Offer, Holder> {
  return {
    id,
    peer: 0,
    sent: 0,
    received: 0,
    heardMs: NEVER,
    echoed: { number: 0, ms: NEVER },
    unechoed: [],
    changes: [],
    lastSeat: 0,
    led: new Map(),
    followed: new Map(),
  };
}
