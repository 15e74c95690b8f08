import { badOption, checkFields, checkInteger, LIMITS, wrongCall } from "../../env/index.ts";
import type { Positioned } from "../../groups/index.ts";
import type { LockRequest } from "../member/lock-claim.ts";
import { asIs } from "../member/write-helpers.ts";
import {
  acquireLock,
  type CollectionsState,
  type LeasePrecondition,
  type LockClaim,
  LockCollection,
  releaseLock,
} from "../state/index.ts";
import {
  type CallContext,
  type Caller,
  checkAllowed,
  checkRemoteLease,
  flagOf,
  optionsOf,
  overloaded,
  quoted,
  type RemoteCall,
  type Step,
  waitMsOf,
} from "./calls.ts";
import type { AnyView, Exposed } from "./exposed.ts";
import type { RemoteHost } from "./host.ts";
import type { SessionId } from "./ids.ts";
import type { RemoteSender } from "./sender.ts";
import { renewLeases } from "./slow-renewals.ts";

export const LOCK_CALLS = { acquire: ["claim", "leaseMs", "wait"], renew: ["claim", "waitMs"], release: ["claim"] };

interface Claim extends LockRequest {
  readonly session: SessionId;
  readonly number: number;
}

/** The result of a `renew` call, once its request's renewal has counted. */
type RenewalResult = (claim: Claim) => number | false;

/** The locks of remote clients. A claim belongs to a session, so it outlives the gateway that took it. */
export class RemoteLocks {
  readonly #host: RemoteHost;
  readonly #sender: RemoteSender;
  readonly #exposed: ReadonlyMap<unknown, Exposed>;
  /** All `renew` calls of a request share one command and one wait. */
  readonly #renewals = new WeakMap<Caller, Promise<RenewalResult>>();

  constructor(host: RemoteHost, sender: RemoteSender, exposed: ReadonlyMap<unknown, Exposed>) {
    this.#host = host;
    this.#sender = sender;
    this.#exposed = exposed;
  }

  plan(call: RemoteCall, { caller, index }: CallContext): Step {
    const { claim, options } = this.#parse(call, caller);
    const { collection, key, number } = claim;
    if (call[1] === "release")
      return { type: "write", index, request: { operations: [releaseLock(collection, key, number)], resultOf: asIs } };
    if (call[1] === "renew") return { type: "task", run: () => this.#renew(caller, claim) };
    const mayWait = flagOf("wait", options.wait);
    const resultOf = (answer: unknown): number | false => {
      if (answer === false && mayWait) throw overloaded("too many calls are waiting for locks in this group");
      // Not the recorded answer, because the claim may have been granted or have expired since.
      return this.#tokenOf(claim, this.#host.stateFor(caller));
    };
    const operations = [acquireLock(claim, number, this.#host.member.queues.options.peer, mayWait)];
    return { type: "write", index, request: { operations, resultOf } };
  }

  /** The condition of a fenced write. */
  preconditionOf(lease: unknown, caller: Caller): LeasePrecondition {
    checkFields(lease, "lease", ["collection", "key", "claim"]);
    const given = lease as AnyView;
    const claim = this.#claimOf(caller, given.collection, given.key, given);
    const { collection, key, number } = claim;
    return { type: "lease", collection, key, number, position: this.#tokenOf(claim, this.#host.stateFor(caller)) || 0 };
  }

  async #renew(caller: Caller, claim: Claim): Promise<Positioned<unknown>> {
    if (!this.#renewals.has(caller)) this.#renewals.set(caller, this.#renewAndWait(caller, claim.session));
    const resultOf = (await this.#renewals.get(caller)) as RenewalResult;
    return { position: this.#host.stateFor(caller).position, result: resultOf(claim) };
  }

  /** Waits until one of the claims is no longer queued. */
  async #renewAndWait(caller: Caller, session: SessionId): Promise<RenewalResult> {
    const renewals = caller.calls.flatMap((call) => {
      try {
        return call[1] === "renew" ? [this.#parse(call, caller)] : [];
      } catch {
        // That call gets the error when its turn comes.
        return [];
      }
    });
    const claims = renewals.map(({ claim }) => claim);
    const confirmed = await this.#sendRenewal(caller, session, claims);
    if (confirmed !== undefined) return confirmed;
    const fromReplica: RenewalResult = (claim) => this.#tokenOf(claim, this.#host.stateFor(caller));
    const timeoutMs = Math.max(...renewals.map(({ waitMs }) => waitMs));
    if (timeoutMs === 0) return fromReplica;
    caller.endMs += timeoutMs;
    const names = [...new Set(claims.map(({ collection }) => collection))];
    let checkedAt = -1;
    await this.#host.waitFor(caller, { timeoutMs, signal: caller.interruption() }, (state) => {
      if (names.every((name) => (state.find(name)?.changedAt ?? Number.POSITIVE_INFINITY) <= checkedAt)) return false;
      checkedAt = state.position;
      return claims.some((claim) => this.#tokenOf(claim, state) !== 0);
    });
    return fromReplica;
  }

  /** @returns undefined if the replica has applied the renewal, and otherwise what a voter has confirmed */
  async #sendRenewal(caller: Caller, session: SessionId, claims: readonly Claim[]): Promise<RenewalResult | undefined> {
    const host = this.#host;
    const state = host.stateFor(caller);
    const known = claims.map((claim) => findClaim(claim, state));
    // Only a replica that has the renewal can tell a claim that has ended from one that it has not seen yet.
    const isKnown = state.clients.sessions.get(session.client)?.hash === session.hash && !known.includes(undefined);
    const held = (isKnown ? claims : []).flatMap(({ collection, key, number }, at) => {
      const { token, leaseMs } = known[at] as LockClaim;
      return token === 0 ? [] : [{ collection, key, number, token, leaseMs }];
    });
    const isHeld = await renewLeases(host, () => this.#sender.renew(caller, session), {
      leaseMs: Math.min(...held.map(({ leaseMs }) => leaseMs)),
      leases: held,
      session: { client: session.client, notAfterMs: caller.notAfterMs },
    });
    if (isHeld === undefined) return undefined;
    return ({ collection, key, number }) => {
      const lease = held.find((one) => one.number === number && one.collection === collection && one.key === key);
      // A queued claim stays queued, because a grant that the replica shows by now may have expired.
      return lease === undefined ? 0 : isHeld(lease) && host.member.tokenBase + lease.token;
    };
  }

  #parse(call: RemoteCall, caller: Caller): { claim: Claim; options: Readonly<AnyView>; waitMs: number } {
    const options = optionsOf(call, 1, LOCK_CALLS[call[1] as keyof typeof LOCK_CALLS]);
    return { claim: this.#claimOf(caller, call[0], call[2], options), options, waitMs: waitMsOf(options.waitMs) };
  }

  #claimOf({ grant, session }: Caller, name: unknown, key: unknown, { claim, leaseMs }: Readonly<AnyView>): Claim {
    const { lockRequestOf } = checkAllowed(grant, "write", name, this.#exposed.get(name)).methods;
    if (lockRequestOf === undefined) throw badOption("lease", `must name a collection of locks, got ${quoted(name)}`);
    // Without a session, the call would act on the claims of this member.
    if (session === undefined) throw wrongCall("session", "a lock belongs to a session: add `session` to the request");
    const request = lockRequestOf(key, leaseMs as number | undefined);
    checkRemoteLease(request.leaseMs);
    return { ...request, session, number: checkInteger("claim", claim, 1, LIMITS.remoteNumberMax) };
  }

  /** The fencing token, 0 if the claim is queued, or false if the group does not have it. */
  #tokenOf(claim: Claim, state: CollectionsState): number | false {
    const token = findClaim(claim, state)?.token;
    return token === undefined ? false : token && this.#host.member.tokenBase + token;
  }
}

function findClaim({ collection, key, session, number }: Claim, state: CollectionsState): LockClaim | undefined {
  const locks = state.find(collection);
  return locks instanceof LockCollection ? locks.find(key, session.client, number) : undefined;
}
