import { z } from "zod";
import * as groups from "../../../../src/groups/index.ts";

export type Definers = Pick<typeof groups, "defineMachine" | "command">;

export const BUY = { buy: { id: "3f2b8c1e-7a44-4d0b-9c55-000000000001", buyer: "customer@example.org" } };

/** Its command returns the order, with these fields after about 70 characters. */
export function office(more: object = { cents: 200 }, { defineMachine, command }: Definers = groups) {
  return defineMachine("office", {
    state: () => ({ sold: 0 }),
    commands: {
      buy: command(z.object({ id: z.string(), buyer: z.string() }), (state, { id, buyer }) => {
        state.sold++;
        return { about: { id, buyer }, ...more };
      }),
    },
  });
}
