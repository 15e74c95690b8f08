import type { On } from "../../../../src/index.ts";
import { defineCell } from "../../../compat/builds/builds.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { Client, Home, Usage } from "./client.ts";

const Day = defineCell<number>("day off of one");
const Night = defineCell<number>("day off of the other");

/**
 * Two people never have their day off together. Each transaction reads the cell of one, and writes that of the other. So two transactions at the same
 * time write different cells, and only what they had read shows that one of them comes too late.
 */
export class DutyUsage implements Usage {
  async operate(client: Client): Promise<void> {
    const cells = [client.group.collection(Day), client.group.collection(Night)] as const;
    const [own, other] = client.random.chance(1, 2) ? cells : ([cells[1], cells[0]] as const);
    const run = (on: On): void => {
      if (own.get() !== undefined) on(own).delete();
      else if (other.get() === undefined) on(own).set(client.id);
    };
    await client.call("transaction", (options) => client.group.transaction(run, options));
  }

  look({ home }: Client): void {
    this.evaluate(home);
  }

  evaluate({ group, node }: Home): void {
    const [one, two] = [group.collection(Day).get(), group.collection(Night).get()];
    if (one === undefined || two === undefined) return;
    throw new RunViolation("transactions", `${one} and ${two} both took the last day off, as ${node.name} shows`);
  }
}
