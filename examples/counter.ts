// A replicated counter as a class that implements `ClassMachine`, the counterpart of the Rust mosaik's `StateMachine` trait.
//
//   node --import tsx examples/counter.ts
//
// To see it replicate, keep one member running, and join it from a second terminal:
//
//   MOSAIK_EXPECT=1 MOSAIK_LISTEN=127.0.0.1:7001 node --import tsx examples/counter.ts --serve
//   MOSAIK_EXPECT=1 MOSAIK_BOOTSTRAP=127.0.0.1:7001 node --import tsx examples/counter.ts --observer
import {
  type ClassMachine,
  defineClassMachine,
  type LeadershipPreference,
  MosaikError,
  Network,
  Rejection,
} from "mosaik";
import { InMemoryLogStore, logStorage } from "mosaik/stores";

type Command = { readonly add: number };
type Query = "value";

class Counter implements ClassMachine<Command, Query, number, number> {
  readonly #limit: number;
  readonly #leadership: LeadershipPreference;
  #value = 0;

  constructor(limit: number, leadership: LeadershipPreference) {
    this.#limit = limit;
    this.#leadership = leadership;
  }

  /** Every member runs this for each command, in the same order. */
  apply(command: Command): number {
    const result = this.#add(command);
    if (result instanceof Rejection) throw result;
    return result;
  }

  /**
   * Gets the commands of one `executeMany`, or with `batchAcrossCalls` those of several calls, which is Rust's default. It returns a `Rejection`
   * instead of throwing it, because the other commands still apply.
   */
  applyBatch(commands: readonly Command[]): (number | Rejection)[] {
    return commands.map((command) => this.#add(command));
  }

  query(_query: Query): number {
    return this.#value;
  }

  /** Members with different limits would diverge, so the signature makes them reject each other. */
  signature(): unknown {
    return { limit: this.#limit };
  }

  /** This does not affect commands, so it may differ between members. An observer reads and writes, but never votes or leads. */
  leadershipPreference(): LeadershipPreference {
    return this.#leadership;
  }

  /** Without `snapshot` and `restore`, the log would grow forever. */
  snapshot(): number[] {
    return [this.#value];
  }

  restore([value]: Iterable<unknown>): void {
    this.#value = value as number;
  }

  #add({ add }: Command): number | Rejection {
    if (this.#value + add > this.#limit) return new Rejection("over-limit");
    this.#value += add;
    return this.#value;
  }
}

const leadership = process.argv.includes("--observer") ? "observer" : "normal";
const machine = defineClassMachine("counter", () => new Counter(1_000, leadership), { commands: ["add"] });

const network = await Network.fromEnv("counter");
// Any `LogStore` fits here, and own-store/sqlite-log.ts has a durable one. Without `storage`, a group uses the node's `dataDir`, or else memory.
const counter = network.groups.join("visits", { machine, storage: logStorage(() => new InMemoryLogStore()) });
await counter.when.online();

const one = await counter.execute({ add: 5 });
console.log(`one command: ${one.result}`);

const batch = await counter.executeMany([{ add: 1 }, { add: 2 }, { add: 3 }]);
console.log(`a batch: ${batch.result.join(", ")}`);

try {
  await counter.execute({ add: 1_000 });
} catch (error) {
  if (!MosaikError.is(error, "command-rejected")) throw error;
  console.log(`rejected: ${error.details.reason}`);
}

const { result } = await counter.query("value");
const self = counter.members.find(({ id }) => id === network.peerId);
console.log(`the ${self?.role} reads ${result}`);

if (process.argv.includes("--serve")) process.once("SIGTERM", () => void network.close());
else await network.close();
