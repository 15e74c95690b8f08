import { deepEqual, equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "../../../test/support/property.ts";
import { type Clock, silentLogger } from "../../env/index.ts";
import { hash, hashBytes, Identity } from "../../identity/index.ts";
import { makePeer, TicketObjection, type TicketValidator } from "../options/index.ts";
import { bareCredentials, evaluate, evaluateTickets, type PeerVerdict } from "./evaluate-rule.ts";

const NOW = 1_000;
const FOREVER = Number.POSITIVE_INFINITY;
const ID = Identity.fromSeed(hashBytes("peer")).peerId;
const NO = new Error("no");
const AWAY = new TicketObjection("the key server is down", { isUndecided: true });
const at = (wallMs: number): Date => new Date(wallMs);

/** For each validator, its answer to each of its tickets. An error is thrown. */
type Answers = readonly (readonly unknown[])[];
/** The expiry time, if the peer is admitted. */
type Outcome = number | "refused" | "undecided";

const outcomeOf = (standing: PeerVerdict): Outcome => (standing.type === "admitted" ? standing.untilMs : standing.type);

function setUp(answers: Answers, wallMs = () => NOW) {
  const validators = answers.map(
    (ofOne, i): TicketValidator => ({
      class: hash(`class ${i}`),
      validate: ({ data: [index = 0] }) => {
        if (ofOne[index] instanceof Error) throw ofOne[index];
        return ofOne[index] as Date;
      },
    }),
  );
  const tickets = answers.flatMap((ofOne, i) =>
    ofOne.map((_, j) => ({ class: hash(`class ${i}`), data: Uint8Array.of(j) })),
  );
  const shown = bareCredentials(ID, tickets);
  const context = { clock: { wallMs } as Clock, logger: silentLogger };
  return {
    byRule: async () => outcomeOf(await evaluate({ ticket: validators }, shown, context)),
    byTickets: async () =>
      outcomeOf(await evaluateTickets(validators, { peer: makePeer(shown, undefined), tickets }, context)),
  };
}

/** Also checks that `evaluate` and `evaluateTickets` agree. */
async function verdictOn(answers: Answers): Promise<Outcome> {
  const { byRule, byTickets } = setUp(answers);
  const outcome = await byRule();
  equal(await byTickets(), outcome);
  return outcome;
}

describe("the verdict on a peer's tickets", () => {
  const rows: readonly [title: string, answers: Answers, outcome: Outcome][] = [
    ["admits any peer if there are no validators", [], FOREVER],
    ["rejects a peer without a ticket of the class", [[]], "refused"],
    ["rejects a peer whose only ticket is rejected", [[NO]], "refused"],
    ["needs only one valid ticket for each validator", [[NO, undefined]], FOREVER],
    ["uses the latest expiry among the tickets of one validator", [[at(1_100), at(1_300), NO]], 1_300],
    ["prefers a ticket that never expires", [[at(1_100), undefined]], FOREVER],
    ["uses the earliest expiry among validators", [[at(1_300)], [at(1_200)], [undefined]], 1_200],
    ["needs every validator to accept", [[undefined], [NO]], "refused"],
    ["rejects an expired ticket", [[at(NOW)]], "refused"],
    ["ignores an expired ticket next to a valid one", [[at(1), at(1_001)]], 1_001],
    ["is undecided while a ticket might still be valid", [[NO, AWAY], [undefined]], "undecided"],
    ["rejects if one validator rejects and another is undecided", [[AWAY], [NO]], "refused"],
    ["accepts a date-like object", [[{ getTime: () => 1_005 }]], 1_005],
  ];
  for (const [title, answers, outcome] of rows) it(title, async () => equal(await verdictOn(answers), outcome));

  it("rejects any other result of a validator", async () => {
    const throwing = { getTime: () => JSON.parse("") };
    const others = [
      at(Number.NaN),
      null,
      5_000,
      "2030-01-01",
      true,
      {},
      { getTime: 5 },
      { getTime: () => "5000" },
      throwing,
    ];
    for (const other of others) equal(await verdictOn([[other]]), "refused");
  });

  it("does not depend on order, and an extra ticket never makes it worse", async () => {
    const answer = fc.oneof(fc.constantFrom(NO, AWAY, undefined), fc.integer({ min: 990, max: 1_010 }).map(at));
    const rankOf = async (answers: Answers): Promise<number> => {
      const outcome = await verdictOn(answers);
      return typeof outcome === "number" ? outcome : ["refused", "undecided"].indexOf(outcome);
    };
    await fc.assert(
      fc.asyncProperty(
        fc.array(fc.array(answer, { maxLength: 4 }), { maxLength: 4 }),
        answer,
        async (answers, another) => {
          const rank = await rankOf(answers);
          equal(await rankOf(answers.map((ofOne) => [...ofOne].reverse()).reverse()), rank);
          ok((await rankOf(answers.map((ofOne) => [...ofOne, another]))) >= rank);
          ok((await rankOf([...answers, [another]])) <= rank);
        },
      ),
    );
  });

  it("shows each validator only the tickets of its class", async () => {
    const seen: string[] = [];
    const validators = ["two", "three", "two"].map(
      (name): TicketValidator => ({ class: hash(name), validate: ({ data }) => void seen.push(`${name} ${data}`) }),
    );
    const tickets = ["one", "two"].map((name, i) => ({ class: hash(name), data: Uint8Array.of(i + 1) }));
    await evaluate({ ticket: validators }, bareCredentials(ID, tickets), {
      clock: { wallMs: () => NOW } as Clock,
      logger: silentLogger,
    });
    deepEqual(seen, ["two 2", "two 2"]);
  });
});

describe("with a slow validator", () => {
  it("`evaluate` takes the first valid ticket, and `evaluateTickets` waits for the longest-lived one", async () => {
    const { byRule, byTickets } = setUp([[at(1_100), Promise.resolve(at(1_300))]]);
    deepEqual([await byRule(), await byTickets()], [1_100, 1_300]);
  });

  it("`evaluateTickets` does not count a ticket that expired while it waited", async () => {
    let wallMs = NOW;
    const outcome = setUp([[at(1_100), Promise.reject(AWAY)]], () => wallMs).byTickets();
    wallMs = 1_200;
    equal(await outcome, "undecided");
  });
});

it("logs once that a validator returned `true` or a number, because streams do not report rejected peers", async () => {
  for (const [result, count] of [
    [true, 1],
    [NOW + 1, 1],
    [false, 0],
  ] as const) {
    const warnings: string[] = [];
    const logger = { ...silentLogger, warn: (_: object, message: string) => void warnings.push(message) };
    const ticket = { class: hash("class"), data: Uint8Array.of(1) };
    const rule = { ticket: { class: ticket.class, validate: () => result as never } };
    const context = { clock: { wallMs: () => NOW } as Clock, logger };
    for (let i = 0; i < 2; i++) equal((await evaluate(rule, bareCredentials(ID, [ticket]), context)).type, "refused");
    equal(warnings.filter((message) => /return a `Date`/.test(message)).length, count);
  }
});
