import { deepEqual, equal, match } from "node:assert/strict";
import { describe, it } from "node:test";
import { type BankFindings, judgeBank, type TransferAttempt, wrongInPeace } from "./checker.ts";
import { ACCOUNTS, FIRST_BALANCE, type Ledger, type Posting, type TransferReply } from "./protocol.ts";

const [FROM, TO] = ACCOUNTS as [string, string];
const SUM = ACCOUNTS.length * FIRST_BALANCE;
const PIDS = [11, 12, 13];

function posting(id: string, token = 0): Posting {
  return { id, from: FROM, to: TO, amount: 10, token };
}

function attempt(id: string, outcome: TransferReply["outcome"]): TransferAttempt {
  const { token: _, ...transfer } = posting(id);
  return { transfer: { ...transfer, holdMs: undefined }, reply: { outcome, reason: "" } };
}

/** What a member holds that has applied these transfers. */
function ledger(postings: readonly Posting[], overrides: Partial<Ledger> = {}): Ledger {
  const balances: Record<string, number> = Object.fromEntries(ACCOUNTS.map((account) => [account, FIRST_BALANCE]));
  balances[FROM] = FIRST_BALANCE - 10 * postings.length;
  balances[TO] = FIRST_BALANCE + 10 * postings.length;
  return { balances, postings, present: PIDS, holders: 0, ...overrides };
}

const ATTEMPTS = [attempt("a", "ok"), attempt("b", "refused"), attempt("c", "unknown"), attempt("d", "unknown")];
const POSTINGS = [posting("a"), posting("c")];

function findings(overrides: Partial<BankFindings> = {}): BankFindings {
  return {
    attempts: ATTEMPTS,
    reads: [{ sum: SUM, postings: 1, acknowledgedBefore: 1, begunAfter: 3 }],
    stamps: [
      { token: 4, pid: 11, ns: 100 },
      { token: 4, pid: 11, ns: 200 },
      { token: 9, pid: 12, ns: 201 },
    ],
    ledgers: PIDS.map(() => ledger(POSTINGS)),
    stalls: [],
    ...overrides,
  };
}

const holding = (postings: readonly Posting[]): Partial<BankFindings> => ({ ledgers: [ledger(postings)] });

describe("the verdict on the bank", () => {
  it("is good if each acknowledged transfer counts once, and an unknown one at most once", () => {
    deepEqual(judgeBank(findings(), 0.3), { wrong: [], thin: [] });
  });

  const wrong: readonly [what: string, overrides: Partial<BankFindings>, says: RegExp][] = [
    ["an acknowledged transfer is lost", holding([posting("c")]), /a counts 0 times, and its outcome was ok/],
    ["a transfer counts twice", holding([...POSTINGS, posting("a")]), /a counts 2 times/],
    ["an unknown transfer counts twice", holding([...POSTINGS, posting("c")]), /c counts 2 times/],
    [
      "a refused transfer counts",
      holding([...POSTINGS, posting("b")]),
      /b counts 1 times, and its outcome was refused/,
    ],
    ["nobody asked for a transfer", holding([...POSTINGS, posting("x")]), /nobody asked for x/],
    [
      "a balance was written twice, and its transfer once",
      { ledgers: [ledger(POSTINGS, { balances: ledger([...POSTINGS, posting("a")]).balances })] },
      /account-0 has 970, and its transfers give 980/,
    ],
    [
      "an earlier holder writes after a later one",
      holding([posting("a", 9), posting("c", 4)]),
      /c has the token 4, and came after 9/,
    ],
    [
      "half of a transfer can be read",
      { reads: [{ sum: SUM - 10, postings: 1, acknowledgedBefore: 1, begunAfter: 1 }] },
      /the sum 15990/,
    ],
    [
      "a strong read does not show an acknowledged transfer",
      { reads: [{ sum: SUM, postings: 0, acknowledgedBefore: 1, begunAfter: 1 }] },
      /had 0 of 1 transfers/,
    ],
    [
      "two processes hold the lock at the same time",
      {
        stamps: [
          { token: 4, pid: 11, ns: 100 },
          { token: 9, pid: 12, ns: 150 },
          { token: 4, pid: 11, ns: 200 },
        ],
      },
      /tokens 4 and 9 at the same time/,
    ],
    [
      "two processes hold one token",
      {
        stamps: [
          { token: 4, pid: 11, ns: 100 },
          { token: 4, pid: 12, ns: 200 },
        ],
      },
      /token 4 was held by two processes/,
    ],
    ["a transfer fails in an unknown way", { attempts: [attempt("a", "unexpected")] }, /a failed/],
    ["a wait ended too late", { stalls: ["the lock is held"] }, /the lock is held/],
  ];
  for (const [what, overrides, says] of wrong) {
    it(`is bad if ${what}`, () => {
      match(judgeBank(findings(overrides), 0.3).wrong.join("\n"), says);
    });
  }

  it("says what a run of a minute has too little of", () => {
    deepEqual(judgeBank(findings(), 1).thin.length, 3);
  });
});

describe("the bank in peace", () => {
  const others: readonly [what: string, ledgers: readonly Ledger[], says: RegExp][] = [
    ["a killed process is present", PIDS.map(() => ledger([], { present: [...PIDS, 10] })), /10,11,12,13 are present/],
    ["a living process is absent", PIDS.map(() => ledger([], { present: [11, 12] })), /11,12 are present/],
    ["the lock of a killed process is held", PIDS.map(() => ledger([], { holders: 1 })), /the lock is held/],
    ["the members differ", [ledger([]), ledger([]), ledger([posting("a")])], /do not hold the same accounts/],
  ];
  for (const [what, ledgers, says] of others) {
    it(`has not settled while ${what}`, () => {
      match(wrongInPeace(ledgers, PIDS) ?? "", says);
    });
  }

  it("has settled if all members hold the same, in any order of the processes", () => {
    const present = [...PIDS].reverse();
    equal(wrongInPeace([ledger([]), ledger([], { present }), ledger([])], PIDS), undefined);
  });
});
