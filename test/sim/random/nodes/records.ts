import type { RunReport } from "../../../../src/sim/report.ts";
import type { IncarnationId } from "../../../../src/storage/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import { checkLinearizability } from "../../linearizability/checker.ts";
import { History } from "../../linearizability/history.ts";
import { checkExactlyOnce } from "./exactly-once.ts";
import type { Problem } from "./workload-machine.ts";

/** A `count` whose id is also its idempotency key. */
export interface KeyedCall {
  readonly id: string;
  readonly problem: Problem | undefined;
  /** The attempts that may have had an effect, including the open ones. */
  arrivals: number;
}

/** The outcomes of the counted ids, and the number of operations by outcome. */
export class Ledger {
  /** The calls that any client may repeat, oldest first. */
  readonly keyed: KeyedCall[] = [];
  readonly acknowledged = new Set<string>();
  readonly unknown = new Set<string>();
  ok = 0;
  notApplied = 0;
}

/** The operations of clients on one incarnation, and their results. Incarnations share no data, so each has its own record. */
export interface Record {
  readonly history: History;
  readonly ledger: Ledger;
}

export class Records {
  readonly #nowUs: () => number;
  readonly #byIncarnation = new Map<IncarnationId, Record>();

  /** @param nowUs - virtual time */
  constructor(nowUs: () => number) {
    this.#nowUs = nowUs;
  }

  of(incarnation: IncarnationId): Record {
    let record = this.#byIncarnation.get(incarnation);
    if (record === undefined) {
      record = { history: new History(this.#nowUs), ledger: new Ledger() };
      this.#byIncarnation.set(incarnation, record);
    }
    return record;
  }

  /** The number of operations that succeeded, in all incarnations. */
  get ok(): number {
    return this.operations.ok;
  }

  get operations(): RunReport["operations"] {
    const sum = { ok: 0, notApplied: 0, unknown: 0 };
    for (const { history, ledger } of this.#byIncarnation.values()) {
      sum.ok += ledger.ok;
      sum.notApplied += ledger.notApplied;
      sum.unknown += history.count("unknown") + ledger.unknown.size;
    }
    return sum;
  }

  /** @throws RunViolation `linearizability` */
  checkHistories(): void {
    for (const { history } of this.#byIncarnation.values()) {
      const checked = checkLinearizability(history.operations());
      if (checked.verdict === "violation")
        throw new RunViolation("linearizability", `key ${checked.key}: ${checked.reason}`);
      if (checked.verdict === "undecided")
        throw new Error(`linearizability of key ${checked.key} could not be decided`);
    }
  }

  /**
   * @param members - by member of the incarnation, how often it counted each id
   * @throws RunViolation `exactly-once`
   */
  checkCounts(incarnation: IncarnationId, members: ReadonlyMap<string, ReadonlyMap<string, number>>): void {
    const { acknowledged, unknown } = this.of(incarnation).ledger;
    const { lost, duplicated, phantom } = checkExactlyOnce({ acknowledged, unknown, members });
    if (lost.length + duplicated.length + phantom.length === 0) return;
    throw new RunViolation("exactly-once", `lost ${lost}; duplicated ${duplicated}; from nowhere ${phantom}`);
  }
}
