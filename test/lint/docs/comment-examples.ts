// Turns each `@example` of the source's doc comments into a module that the compiler can check.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../support/root.ts";

/** An example ends at the next tag, or with its comment. */
const EXAMPLE = /\* @example\b(.*?)(?=\* @|\*\/)/gs;

/** What an example may use without declaring it. These are not globals, because the manual's programs must have their own imports. */
const SCOPE = `
import { createServer } from "node:http";
import type * as mosaik from "mosaik";
import {
  type ClassMachine, command, defineCache, defineCell, defineClassMachine, defineList, defineLocks, defineMachine, defineMap, defineOnce,
  definePriorityQueue, defineQueue, defineService, defineSet, defineStream, defineTopic, deliverJobs, emit, MosaikError, Network,
  DELETE, setTimer,
} from "mosaik";
import { connect } from "mosaik/client";
import { closeServer, eventStream, handler } from "mosaik/http";
import { type Sim, type SimNode, simulate } from "mosaik/sim";
import { type Database, type DatabaseDefinition, defineDatabase, openDatabase } from "mosaik/sqlite";
import { InMemoryLogStore, logStorage } from "mosaik/stores";
import { checkMachine, localCollections, localMachine } from "mosaik/testing";
import { z } from "zod";

declare const network: Network;
declare const Counter: new () => ClassMachine<{ add: number }, "value", number, number>;
declare const machine: mosaik.StateMachineDefinition<{ add: number }, "value", number, number>;
declare const counter: mosaik.Group<typeof machine>;
declare const shop: mosaik.CollectionGroup;
declare const stock: mosaik.ReplicatedMap<string, number>;
declare const prices: mosaik.ReplicatedCache<string, number>;
declare const locks: mosaik.Locks<string>;
declare const mails: mosaik.Queue<{ to: string }>;
declare const Mails: mosaik.CollectionDefinition<typeof mails>;
declare const Orders: ReturnType<typeof defineStream<{ item: string }>>;
declare const orders: mosaik.Producer<{ item: string }>;
declare const chat: mosaik.Topic<string>;
declare const Quotes: ReturnType<typeof defineService<{ item: string }, number>>;
declare const quotes: mosaik.ServiceClient<{ item: string }, number>;
declare const Shop: DatabaseDefinition;
declare const db: Database;
declare const context: mosaik.ApplyContext;
declare const order: { id: string };
declare const sim: Sim, ada: SimNode, bob: SimNode, branch: SimNode;
declare function fetchPrice(item: string): Promise<number>;
declare function sendInvoices(options: { signal: AbortSignal }): Promise<void>;
declare function sendMail(mail: { to: string }): Promise<void>;
`;

/** Returns the modules by a virtual path, which names the example's file and line. */
export function readCommentExamples(): Record<string, string> {
  const modules: Record<string, string> = {};
  const paths = readdirSync(join(ROOT, "src"), { recursive: true, encoding: "utf8" });
  for (const path of paths.filter((path) => path.endsWith(".ts"))) {
    const text = readFileSync(join(ROOT, "src", path), "utf8");
    for (const { 1: code = "", index } of text.matchAll(EXAMPLE)) {
      const name = `${path.replace(/[\\/]/g, "-")}-${text.slice(0, index).split("\n").length}`;
      // The block lets an example declare a name that the scope also has.
      modules[`test/compat/types/${name}.ts`] = `{${code.replace(/^ *\*/gm, "")}\n}${SCOPE}`;
    }
  }
  return modules;
}
