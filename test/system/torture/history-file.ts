import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import type { Operation } from "../../sim/linearizability/history.ts";

/** All operations of a run, in memory for the verdict, and in a file that gets a line as each operation ends. */
export class HistoryFile {
  readonly operations: Operation[] = [];
  readonly #file: number | undefined;

  /** @param path - undefined if no file is wanted */
  constructor(path: string | undefined) {
    this.#file = path === undefined ? undefined : openSync(path, "w");
  }

  add(operations: readonly Operation[]): void {
    this.operations.push(...operations);
    if (this.#file !== undefined)
      writeSync(this.#file, operations.map((operation) => `${lineOf(operation)}\n`).join(""));
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
  }
}

/** The order of the fields. Other programs that check the file rely on it. */
export function lineOf({ client, op, key, input, output, call, return: end, outcome }: Operation): string {
  return JSON.stringify({ client, op, key, input, output, call, return: end, outcome });
}

export function readHistory(path: string): readonly Operation[] {
  const lines = readFileSync(path, "utf8").split("\n");
  return lines.filter((line) => line !== "").map((line) => JSON.parse(line) as Operation);
}
