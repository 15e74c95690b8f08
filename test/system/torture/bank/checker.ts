import {
  ACCOUNTS,
  FIRST_BALANCE,
  type Ledger,
  type Stamp,
  type Totals,
  type Transfer,
  type TransferReply,
} from "./protocol.ts";

export interface TransferAttempt {
  readonly transfer: Transfer;
  reply: TransferReply;
}

export interface StrongRead extends Totals {
  /** Transfers that were acknowledged before the read began. It must show them. */
  readonly acknowledgedBefore: number;
  /** Transfers that had begun when the read ended. It cannot show more. */
  readonly begunAfter: number;
}

/** What the clients of the bank saw in a run. */
export interface BankFindings {
  readonly attempts: readonly TransferAttempt[];
  readonly reads: readonly StrongRead[];
  /** In the order in which the file got them. */
  readonly stamps: readonly Stamp[];
  /** What the members held in the end. They were equal, if nothing is among `stalls`. */
  readonly ledgers: readonly Ledger[];
  /** Waits that timed out though the faults had ended. */
  readonly stalls: readonly string[];
}

const SUM = ACCOUNTS.length * FIRST_BALANCE;

/** A run of a minute that has less than this proves little. */
const PER_MINUTE_MIN = { transfers: 100, reads: 20, turns: 10 } as const;

export interface BankVerdict {
  /** Each kind of fault has one line. */
  readonly wrong: readonly string[];
  /** What the run has too little of. */
  readonly thin: readonly string[];
}

export function judgeBank(findings: BankFindings, minutes: number): BankVerdict {
  const { attempts, reads, stamps, ledgers, stalls } = findings;
  const [ledger] = ledgers;
  const problems = [wrongRead(reads), wrongTurn(stamps)];
  if (ledger !== undefined) problems.push(wrongCount(attempts, ledger), wrongBalance(ledger), wrongToken(ledger));
  return {
    wrong: [...stalls, ...problems.filter((problem) => problem !== undefined)],
    thin: thinOf(findings, minutes),
  };
}

/** A run of less than a minute only shows that the harness works. */
function thinOf({ attempts, reads, stamps }: BankFindings, minutes: number): readonly string[] {
  const transfers = attempts.filter(({ reply }) => reply.outcome === "ok").length;
  const counts = { transfers, reads: reads.length, turns: turnsOf(stamps) };
  const names = Object.keys(counts) as (keyof typeof counts)[];
  const thin = names.filter((name) => minutes >= 1 && counts[name] < PER_MINUTE_MIN[name] * minutes);
  return thin.map((name) => `${counts[name]} ${name} of the bank in ${minutes} min`);
}

const turnsOf = (stamps: readonly Stamp[]): number => new Set(stamps.map(({ token }) => token)).size;

/** The counts of a run, for people. */
export function countsOfBank({ attempts, reads, stamps }: BankFindings): Readonly<Record<string, unknown>> {
  const transfers: Record<string, number> = {};
  for (const { reply } of attempts) {
    const name = reply.outcome === "ok" ? "ok" : `${reply.outcome}: ${reply.reason}`;
    transfers[name] = (transfers[name] ?? 0) + 1;
  }
  const refusedStamps = stamps.length - acceptedOf(stamps).length;
  return { transfers, reads: reads.length, turns: turnsOf(stamps), refusedStamps };
}

/** The stamps that a resource takes which refuses tokens lower than the last one. */
function acceptedOf(stamps: readonly Stamp[]): readonly Stamp[] {
  let highest = 0;
  return stamps.filter(({ token }) => {
    highest = Math.max(highest, token);
    return token === highest;
  });
}

/**
 * Returns what must still change after the faults. What processes hold that were killed ends with their leases.
 *
 * @param living - the process of each member
 */
export function wrongInPeace(ledgers: readonly Ledger[], living: readonly number[]): string | undefined {
  const wanted = [...living].sort((a, b) => a - b).join();
  for (const { present, holders } of ledgers) {
    const found = [...present].sort((a, b) => a - b).join();
    if (found !== wanted) return `the processes ${wanted} live, and ${found || "none"} are present`;
    if (holders > 0) return "the lock is held, though nobody asked for it";
  }
  return wrongBetween(ledgers);
}

function wrongRead(reads: readonly StrongRead[]): string | undefined {
  for (const { sum, postings, acknowledgedBefore, begunAfter } of reads) {
    if (sum !== SUM) return `a strong read gave the sum ${sum}, and not ${SUM}`;
    if (postings < acknowledgedBefore) return `a strong read had ${postings} of ${acknowledgedBefore} transfers`;
    if (postings > begunAfter) return `a strong read had ${postings} transfers, and ${begunAfter} had begun`;
  }
  return undefined;
}

/** One token after the other was held, each by one process, as their own clocks say. */
function wrongTurn(stamps: readonly Stamp[]): string | undefined {
  const turns = new Map<number, { pid: number; fromNs: number; toNs: number }>();
  for (const { token, pid, ns } of stamps) {
    const turn = turns.get(token);
    if (turn === undefined) turns.set(token, { pid, fromNs: ns, toNs: ns });
    else if (turn.pid !== pid) return `the token ${token} was held by two processes`;
    else turn.toNs = ns;
  }
  const inOrder = [...turns].sort(([a], [b]) => a - b);
  for (const [i, [token, { fromNs }]] of inOrder.entries()) {
    const [former, { toNs }] = inOrder[i - 1] ?? [0, { toNs: 0 }];
    if (fromNs <= toNs) return `the lock was held with the tokens ${former} and ${token} at the same time`;
  }
  return undefined;
}

/** Finds members that have applied different transfers. */
export function wrongBetween(ledgers: readonly Ledger[]): string | undefined {
  const [first, ...others] = ledgers.map(({ balances, postings }) => JSON.stringify([balances, postings]));
  return others.every((other) => other === first) ? undefined : "the members do not hold the same accounts";
}

/** What was acknowledged counts once, what was refused never, and what is unknown at most once. */
function wrongCount(attempts: readonly TransferAttempt[], { postings }: Ledger): string | undefined {
  const counts = new Map<string, number>();
  for (const { id } of postings) counts.set(id, (counts.get(id) ?? 0) + 1);
  for (const { transfer, reply } of attempts) {
    const count = counts.get(transfer.id) ?? 0;
    counts.delete(transfer.id);
    const { outcome, reason } = reply;
    if (outcome === "unexpected") return `${transfer.id} failed: ${reason}`;
    const isRight = outcome === "unknown" ? count <= 1 : count === (outcome === "ok" ? 1 : 0);
    if (!isRight) return `${transfer.id} counts ${count} times, and its outcome was ${outcome} ${reason}`;
  }
  const [stranger] = counts.keys();
  return stranger === undefined ? undefined : `nobody asked for ${stranger}`;
}

/** The balances are those that the transfers give. */
function wrongBalance({ balances, postings }: Ledger): string | undefined {
  const wanted: Record<string, number> = Object.fromEntries(ACCOUNTS.map((account) => [account, FIRST_BALANCE]));
  for (const { from, to, amount } of postings) {
    wanted[from] = (wanted[from] ?? 0) - amount;
    if ((wanted[from] ?? 0) < 0) return `${from} was overdrawn`;
    wanted[to] = (wanted[to] ?? 0) + amount;
  }
  const wrong = ACCOUNTS.find((account) => balances[account] !== wanted[account]);
  return wrong && `${wrong} has ${balances[wrong]}, and its transfers give ${wanted[wrong]}`;
}

/** In the order of the group no holder of the lock writes after a later one. */
function wrongToken({ postings }: Ledger): string | undefined {
  let highest = 0;
  for (const { id, token } of postings) {
    if (token !== 0 && token < highest) return `${id} has the token ${token}, and came after ${highest}`;
    highest = Math.max(highest, token);
  }
  return undefined;
}
