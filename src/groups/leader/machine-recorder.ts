import { ENTRY_NOOP, type Entry, type Index } from "../../raft/index.ts";
import type { Draft } from "../driver/raft-driver.ts";
import { ENTRY_COMMANDS } from "../log/entry-codec.ts";
import { encodeMachineRecord, type LoggedMachine, lastMachineIn } from "../log/machine-record.ts";
import type { Replica } from "../replica/replica.ts";

/**
 * Records a new leader's state machine and codec in a log that has none or previous ones. It waits until the replica
 * has applied the log's commands, so that a build which cannot apply them does not lock out the one that can.
 */
export class MachineRecorder {
  readonly #replica: Replica;
  readonly #lastCommands: Index;
  #record: LoggedMachine | undefined;

  /** @param tail - the log after what the replica applied */
  constructor(replica: Replica, tail: readonly Entry[]) {
    this.#replica = replica;
    this.#record = replica.recorded.next(lastMachineIn(tail));
    this.#lastCommands = tail.findLast(({ kind }) => kind === ENTRY_COMMANDS)?.index ?? 0;
  }

  get isDue(): boolean {
    const replica = this.#replica;
    return this.#record !== undefined && replica.failure === undefined && replica.index >= this.#lastCommands;
  }

  /**
   * Commands wait for the record. A halted leader never appends it, which only matters if the commands have a new
   * codec.
   */
  get blocksCommands(): boolean {
    const record = this.#record;
    return record !== undefined && (this.#replica.failure === undefined || record.codec !== record.codecBefore);
  }

  /** Returns the record once, when it is due. */
  takeDrafts(): readonly Draft[] {
    const record = this.#record;
    if (record === undefined || !this.isDue) return [];
    this.#record = undefined;
    return [{ kind: ENTRY_NOOP, data: encodeMachineRecord(record) }];
  }
}
