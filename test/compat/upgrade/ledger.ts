import type * as Mosaik from "../../../src/index.ts";

/**
 * The record of one client in a group. The client sends the numbers 1, 2, 3, … and many at a time. The record stays small, however many numbers there
 * were.
 */
export interface Page {
  /** All numbers up to this one arrived. */
  upTo: number;
  /** Numbers beyond `upTo` that arrived. */
  ahead: number[];
  /** The count of numbers that arrived again. */
  twice: number;
}

export interface Entry {
  readonly client: string;
  readonly number: number;
}

/**
 * Defines, with the given build, a machine that shows whether each command was applied exactly once.
 *
 * @param isNext - the machine that a deploy brings: a new version with one more command, which no client sends
 */
export function ledgerOf({ defineMachine }: Pick<typeof Mosaik, "defineMachine">, isNext: boolean) {
  const note = (state: { pages: Map<string, Page> }, { client, number }: Entry): void => {
    const page = state.pages.get(client) ?? { upTo: 0, ahead: [], twice: 0 };
    state.pages.set(client, page);
    if (number <= page.upTo || page.ahead.includes(number)) page.twice++;
    else page.ahead.push(number);
    while (page.ahead.includes(page.upTo + 1)) {
      page.upTo++;
      page.ahead.splice(page.ahead.indexOf(page.upTo), 1);
    }
  };
  const former = {
    state: () => ({ pages: new Map<string, Page>() }),
    commands: { note },
    queries: { pages: (state: { pages: Map<string, Page> }) => Object.fromEntries(state.pages) },
  };
  if (!isNext) return defineMachine("ledger", former);
  const forget = (state: { pages: Map<string, Page> }, client: string): void => void state.pages.delete(client);
  return defineMachine("ledger", { ...former, version: 2, commands: { note, forget } });
}
