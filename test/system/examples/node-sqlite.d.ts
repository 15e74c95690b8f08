// The types of Node 20 lack this module. These are the parts that examples use.
declare module "node:sqlite" {
  export class DatabaseSync {
    constructor(path: string);
    exec(sql: string): void;
    close(): void;
    prepare(sql: string): StatementSync;
  }
  export interface StatementSync {
    get(...values: (string | number | Uint8Array)[]): Record<string, unknown> | undefined;
    run(...values: (string | number | Uint8Array)[]): { lastInsertRowid: number | bigint };
    all(...values: (string | number | Uint8Array)[]): Record<string, unknown>[];
  }
}
