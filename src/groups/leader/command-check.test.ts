import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { peer } from "../../../test/support/groups/kit.ts";
import { encodeBatch, type NumberedBatch } from "../log/batch-codec.ts";
import { type CommandSupport, type Support, valueFormOf } from "../log/version-agreement.ts";
import { defineMachine } from "../machine/define.ts";
import { runtimeOf } from "../machine/runtime.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import { CommandCheck } from "./command-check.ts";

const runtime = runtimeOf(
  defineMachine("sum", {
    state: () => ({ value: 0 }),
    commands: {
      add: (state, by: number) => (state.value += by),
      scale: (state, by: number) => (state.value *= by),
    },
  }),
);
const own: Support = { format: 1, version: 2, commands: ["add", "scale"] };
const dropped: Support = { format: 1, version: 2, commands: ["add"] };
const SESSION = 9;

const batch = (number: number, ...commands: unknown[]): NumberedBatch => {
  const encoded = encodeBatch(commands, runtime.writeCommand);
  if (encoded === undefined) throw new Error("too large");
  return { ...encoded, number };
};

/** A leader at whose group `agreed` is in force; it takes what comes. */
function setUp(agreed: Support, expected?: number, support: CommandSupport = [peer("bob")]) {
  const taken: number[] = [];
  const ended: number[] = [];
  const wanted: string[] = [];
  const duties = {
    isServing: true,
    agreeOnNewQueue: () => {},
    takeBatches: (_session: number, _owner: unknown, batches: readonly NumberedBatch[]) => {
      if (expected === undefined) taken.push(...batches.map(({ number }) => number));
      return expected;
    },
    endSession: (session: number) => void ended.push(session),
  };
  const compatibility = {
    own,
    agreedNames: new Set(agreed.commands),
    logForm: valueFormOf(agreed),
    areOwnAgreed: own.commands.every((name) => agreed.commands.includes(name)),
    want: (name: string) => void wanted.push(name),
    supportOf: (names: readonly string[], isLate: boolean) => {
      deepEqual([names, isLate], [["scale"], false], "of the command that is refused alone, and silence is no refusal");
      return support;
    },
    inputGapsOf: () => [],
    behind: () => [peer("cyd")],
  };
  return { check: new CommandCheck({ runtime, selfId: peer("ada"), compatibility }, duties), taken, ended, wanted };
}

const connectionWith = (machine: Support | undefined): MemberConnection =>
  ({ peer: peer("bob"), machine }) as MemberConnection;

describe("commands that a leader receives", () => {
  for (const from of ["its own node", "a member"] as const) {
    const give = ({ check }: ReturnType<typeof setUp>, batches: readonly NumberedBatch[]) =>
      from === "a member" ? check.fromPeer(connectionWith(own), SESSION, batches) : check.fromSelf(SESSION, batches);
    it(`from ${from} are accepted up to the first one that a member cannot apply, which ends the session`, () => {
      const at = setUp(dropped);
      const answer = give(at, [batch(1, { add: 1 }), batch(2, { add: 2 }, { scale: 3 }), batch(3, { add: 4 })]);
      deepEqual(answer, { type: "commands-unsupported", session: SESSION, number: 2, members: [peer("bob")] });
      deepEqual([at.taken, at.ended], [[1], [SESSION]]);
    });

    it(`from ${from} are accepted if all can be applied`, () => {
      const at = setUp(own);
      equal(give(at, [batch(1, { scale: 3 })]), undefined);
      deepEqual([at.taken, at.ended], [[1], []]);
    });

    for (const support of ["waiting", "agreed"] as const) {
      it(`from ${from} that no member lacks (${support}) trigger an agreement, and must be resent with all later ones`, () => {
        const at = setUp(dropped, undefined, support);
        const answer = give(at, [batch(1, { add: 1 }), batch(2, { scale: 3 }), batch(3, { add: 4 })]);
        deepEqual(answer, { type: "commands-refused", session: SESSION, expected: 2 });
        deepEqual([at.taken, at.ended, at.wanted], [[1], [], ["scale"]]);
      });
    }

    it(`from ${from} end no session if they arrive out of order`, () => {
      const at = setUp(dropped, 1);
      const answer = give(at, [batch(2, { scale: 3 })]);
      deepEqual(answer, { type: "commands-refused", session: SESSION, expected: 1 });
      deepEqual(at.ended, []);
    });
  }

  it("that cannot be decoded end the session, and name members only if an upgrade would help", () => {
    const garbage: NumberedBatch = { number: 1, count: 1, bytes: Uint8Array.of(1, 0xc1), start: 0, end: 2 };
    const same = setUp(own);
    const refusal = same.check.fromPeer(connectionWith(own), SESSION, [garbage]);
    deepEqual(refusal, { type: "commands-unsupported", session: SESSION, number: 1, members: [] });
    deepEqual([same.taken, same.ended], [[], [SESSION]]);
    const newer = connectionWith({ ...own, version: 3 });
    const answer = setUp(own).check.fromPeer(newer, SESSION, [garbage]);
    deepEqual(answer, { type: "commands-unsupported", session: SESSION, number: 1, members: [peer("cyd")] });
  });
});
