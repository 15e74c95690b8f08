/** The accounts of the bank, each with the same amount at first. */
export const ACCOUNTS = Array.from({ length: 16 }, (_, number) => `account-${number}`);
export const FIRST_BALANCE = 1_000;

/** An order to move an amount from one account to another. */
export interface Transfer {
  /** Unique in the run. */
  readonly id: string;
  readonly from: string;
  readonly to: string;
  readonly amount: number;
  /** The member holds the lock for the transfer, and for so long after it. Undefined: it needs no lock. */
  readonly holdMs: number | undefined;
}

/** What a member knows of a transfer. `refused`: it surely had no effect. */
export interface TransferReply {
  readonly outcome: "ok" | "refused" | "unknown" | "unexpected";
  /** The code of an error, or the error itself if it is unexpected. */
  readonly reason: string;
}

/** A transfer as the group has it. */
export interface Posting extends Omit<Transfer, "holdMs"> {
  /** The token of the lease that the transfer needed. 0: none. */
  readonly token: number;
}

/** A strong read. */
export interface Totals {
  readonly sum: number;
  readonly postings: number;
}

/** All that one member has applied. */
export interface Ledger {
  readonly balances: Readonly<Record<string, number>>;
  readonly postings: readonly Posting[];
  /** Processes that are present, by their ids. */
  readonly present: readonly number[];
  readonly holders: number;
}

/** A line that the holder of a lock wrote to the file outside of the group. */
export interface Stamp {
  readonly token: number;
  readonly pid: number;
  /** When it was about to see that it holds the lock. CLOCK_MONOTONIC, which all processes of a machine share. */
  readonly ns: number;
}

/** Questions of the harness to the bank of a member. */
export type BankQuestion =
  | { readonly ask: "open-accounts" }
  | { readonly ask: "transfer"; readonly transfer: Transfer }
  | { readonly ask: "totals" }
  | { readonly ask: "ledger" }
  /** Ends the presence of the process, so that the group has nothing left to do. */
  | { readonly ask: "rest" };

export interface BankAnswers {
  readonly "open-accounts": null;
  readonly transfer: TransferReply;
  /** Null: no answer came in time. */
  readonly totals: Totals | null;
  readonly ledger: Ledger;
  readonly rest: null;
}
