// A library whose exports have inferred types. `package.long.test.ts` emits its declarations against the package, which fails if one of those types
// needs a name that the package does not export (TS2742, TS4023). It never runs.
import {
  command,
  DELETE,
  defineCache,
  defineCell,
  defineClassMachine,
  defineList,
  defineLocks,
  defineMachine,
  defineMap,
  defineOnce,
  definePriorityQueue,
  defineQueue,
  defineService,
  defineSet,
  defineStream,
  defineTopic,
  type Network,
  type NetworkOptions,
  type Schema,
} from "mosaik";
import { connect } from "mosaik/client";
import { defineDatabase, openDatabase, openOutbox } from "mosaik/sqlite";
import { InMemoryLogStore, logStorage } from "mosaik/stores";
import { localCollections, localMachine } from "mosaik/testing";

declare const network: Network;
declare const options: NetworkOptions;
declare const amount: Schema<number>;

export const Counter = defineMachine("counter", {
  state: () => ({ value: 0 }),
  commands: {
    add: command(amount, (counter: { value: number }, by) => (counter.value += by)),
    stamp: (_counter, _input: undefined, context) => context,
  },
  queries: { value: (counter) => counter.value },
});
export class Sum {
  value = 0;
  apply = (by: number) => (this.value += by);
  query = () => this.value;
}
export const Summing = defineClassMachine("sum", () => new Sum(), { commands: "unnamed" });
export const Stock = defineMap<string, number>("stock");
export const Mails = defineQueue<string, number>("mails");
export const Orders = defineStream<string>("orders");
export const Chat = defineTopic<string>("chat");
export const Prices = defineService<string, number>("prices");
export const Shop = defineDatabase("shop");
export const defineCounts = defineMap<string, number>;
export const storage = logStorage(() => new InMemoryLogStore());

export const counter = network.groups.join("counter", { machine: Counter, storage });
export const group = network.collections.join("shop");
export const db = openDatabase(network, Shop);
export const client = connect("http://127.0.0.1", { token: "token" });
export const handles = {
  network,
  discovery: network.discovery,
  groups: network.groups,
  collections: network.collections,
  streams: network.streams,
  services: network.services,
  counter,
  sum: network.groups.join("sum", { machine: Summing }),
  group,
  map: group.collection(Stock),
  readOnly: group.collection(Stock, { readOnly: true }),
  queue: group.collection(Mails),
  cache: group.collection(defineCache<string, number>("cache")),
  cell: group.collection(defineCell<number>("cell")),
  once: group.collection(defineOnce<number>("once")),
  list: group.collection(defineList<number>("list")),
  locks: group.collection(defineLocks("locks")),
  ranking: group.collection(definePriorityQueue<string, number>("ranking")),
  set: group.collection(defineSet("set")),
  producer: network.streams.produce(Orders),
  consumer: network.streams.consume(Orders),
  topic: network.topics.open(Chat),
  server: network.services.serve(Prices, (item) => item.length),
  prices: network.services.connect(Prices),
  db,
  outbox: openOutbox(db, group, Mails),
  client,
  remoteMap: client.collection(Stock),
  remoteQueue: client.collection(Mails),
  local: localCollections(),
  localCounter: localMachine(Counter),
  localSum: localMachine(Summing),
};
export const results = [
  counter.execute({ add: 1 }),
  counter.query("value"),
  handles.map.watch({ synced: true }),
] as const;
// The compiler can name the type of `DELETE`, which `update` mentions, only in a module that imports it.
export const remove = (key: string) => handles.map.update(key, () => DELETE);
export const update = <Next extends number>(next: () => Next) => handles.map.update("tea", next);

/** The compiler must write out the type of every member, as it does for `export const query = group.query.bind(group)`. */
declare function expand<Parts>(parts: Parts): {
  [Part in keyof Parts]: { [Name in keyof Parts[Part]]: Parts[Part][Name] };
};
export const members = expand({ ...handles, options });
