import type { Index, Term } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import { SessionTable } from "../log/session-table.ts";
import type { Support } from "../log/version-agreement.ts";
import type { MachineInstance } from "../machine/runtime.ts";
import type { MachineFailure } from "./replica.ts";

/**
 * The part of a `Replica` that commands read or change, which it shares with its `CommandRunner`. The replica's getters
 * explain the fields.
 */
export class AppliedState {
  machine: MachineInstance;
  sessions = new SessionTable();
  index: Index = 0;
  /** The term of the entry at `index`. */
  term: Term = 0;
  position = 0;
  timeMs = 0;
  /** The term of the entry or snapshot that `timeMs` comes from. */
  timeTerm: Term = 0;
  incarnation: IncarnationId | undefined;
  agreed: Support | undefined;
  failure: MachineFailure | undefined;
  firstApplierTerm: Term | undefined;

  constructor(machine: MachineInstance) {
    this.machine = machine;
    this.attach(machine);
  }

  /** Prepares a new value of `machine`. */
  attach(machine: MachineInstance): MachineInstance {
    if (machine.outbox === undefined) return machine;
    machine.outbox.history = this;
    machine.outbox.emitters = (this.machine.outbox ?? machine.outbox).emitters;
    return machine;
  }
}
