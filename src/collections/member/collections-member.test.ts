import { equal } from "node:assert/strict";
import { test } from "node:test";
import { Replicas } from "../../../test/features/collections/replicas.ts";
import { ConditionWaits, realEnv } from "../../env/index.ts";
import { hash, type PeerId } from "../../identity/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import type { CollectionsState } from "../state/index.ts";
import { CollectionsMember } from "./collections-member.ts";

/** A state in which so many keys were written. */
function stateOf(keys: number): CollectionsState {
  const replicas = new Replicas();
  for (let key = 1; key <= keys; key++) replicas.write([replicas.put("map", key, key)]);
  return replicas.state;
}

/** A member whose replica the test replaces. */
function memberOf(state: CollectionsState | undefined) {
  const replica = { state, isOnline: true, incarnation: hash("one") as IncarnationId };
  const conditions = new ConditionWaits("the group");
  const member = new CollectionsMember({
    env: realEnv(),
    selfId: hash("ada") as PeerId,
    member: {
      conditions,
      failure: undefined,
      isLeader: false,
      peek: () => replica.state,
      timeMs: 0,
      get isOnline() {
        return replica.isOnline;
      },
      get incarnation() {
        return replica.incarnation;
      },
    },
    group: { position: 0 } as never,
  });
  if (state !== undefined) equal(member.requireState(), state);
  return { member, replica };
}

test("a member shows the state of a snapshot immediately, even without a leader", () => {
  const { member, replica } = memberOf(stateOf(3));
  Object.assign(replica, { state: stateOf(5), isOnline: false });
  equal(member.requireState().position, 5);
});

test("a member that restarts from scratch shows what it had until it has caught up", () => {
  const { member, replica } = memberOf(stateOf(3));
  Object.assign(replica, { state: stateOf(5), isOnline: false, incarnation: hash("two") });
  equal(member.requireState().position, 3);
  replica.isOnline = true;
  equal(member.requireState().position, 5);
});

test("calls that wait for locks are unknown until the member knows the collections", () => {
  for (const [state, waiting] of [
    [undefined, undefined],
    [stateOf(1), 0],
  ] as const) {
    const { member } = memberOf(state);
    member.leases.lost.set("doors", 0);
    equal(member.lockStats[0]?.waiting, waiting);
  }
});

test("a member whose state is repaired never goes back", () => {
  const { member, replica } = memberOf(stateOf(3));
  Object.assign(replica, { state: stateOf(2), isOnline: false });
  equal(member.requireState().position, 3);
});
