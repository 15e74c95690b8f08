import { deepEqual, equal, ok } from "node:assert/strict";
import { it } from "node:test";
import { type } from "arktype";
import * as v from "valibot";
import { z } from "zod";
import { parseWithSchema, type Schema } from "./standard-schema.ts";
import { omitStrippedFields } from "./stripped-fields.ts";

const sent = (schema: Schema<unknown>, value: unknown) =>
  omitStrippedFields(schema, value, parseWithSchema(schema, value, "a value"));
const Named = z.object({ name: z.string() });
const ada = { name: "ada", hash: "x9f2" };

it("returns the value itself if the schema strips nothing", () => {
  const value = { name: "ada", tags: [{ any: 1 }] };
  equal(sent(Named.loose(), value), value);
});

it("omits stripped fields at any depth, and changes neither the value nor its other fields", () => {
  const schema = z.object({ at: z.string().transform(Number), list: z.array(Named), byId: z.map(z.number(), Named) });
  const value = { at: "1", list: [ada], byId: new Map([[1, ada]]), hash: "x" };
  deepEqual(sent(schema, value), { at: "1", list: [{ name: "ada" }], byId: new Map([[1, { name: "ada" }]]) });
  deepEqual([value.hash, ada.hash], ["x", "x9f2"]);
});

it("keeps only the fields that a transform reads", () => {
  const renaming = z
    .object({ user_row: Named, nick_name: z.string().optional(), meta_data: z.any() })
    .transform((row) => ({ user: row.user_row, nick: row.nick_name, meta: row.meta_data }));
  const first = { user_row: { name: "ada" }, meta_data: { deep: { any: 1 } } };
  for (const needed of [first, first, { ...first, nick_name: "a" }])
    deepEqual(sent(renaming, { ...needed, user_row: ada, hash: "x" }), needed);
  deepEqual(
    sent(
      Named.transform(({ name }) => name),
      ada,
    ),
    { name: "ada" },
  );
  const filtering = z.array(Named).transform((all) => all.slice(1));
  deepEqual(sent(filtering, [ada, ada]), [{ name: "ada" }, { name: "ada" }]);
});

it("omits them although a default differs in each run", () => {
  let runs = 0;
  deepEqual(sent(Named.extend({ id: z.number().default(() => ++runs) }), ada), { name: "ada" });
});

it("keeps an optional field that ends up in a private one", () => {
  const schema = z.object({ page: z.string().optional() }).transform((query) => new Headers(query as never));
  deepEqual(sent(schema, { page: "2" }), { page: "2" });
});

it("keeps an optional field whose effect on the output cannot be compared", () => {
  let runs = 0;
  const transforms: ((input: { text?: string | undefined }) => unknown)[] = [
    ({ text }) => ({ salted: text && `${++runs}${text}` }),
    ({ text = "" }) => ({ expiresAt: new Date(++runs + 1_000 * text.length) }),
    ({ text }) => ({ matches: (other: string) => other === text }),
    ({ text = "" }) => ({ query: new URLSearchParams({ text }) }),
  ];
  for (const transform of transforms) {
    const schema = z.object({ text: z.string().optional() }).transform(transform);
    deepEqual(sent(schema, { text: "a", hash: "x" }), { text: "a" }, String(transform));
  }
});

it("omits a nested field although a transform reads an outer one of that name", () => {
  const schema = z
    .object({ email: z.string(), friends: z.array(Named) })
    .transform(({ email, friends }) => ({ contact: email, friends }));
  const value = { email: "own", friends: [{ name: "ada", email: "private" }] };
  deepEqual(sent(schema, value), { email: "own", friends: [{ name: "ada" }] });
});

it("validates a value twice more after it has learned what a schema needs, and never once for each key", () => {
  let runs = 0;
  const rows = Named.transform(({ name }) => ({ label: name })).refine(() => ++runs);
  sent(rows, ada);
  runs = 0;
  sent(rows, ada);
  equal(runs, 3);
  const entries = z
    .record(z.string(), z.number())
    .transform(Object.entries)
    .refine(() => ++runs);
  const many = Object.fromEntries(Array.from({ length: 5_000 }, (_, at) => [`key${at}`, at]));
  runs = 0;
  deepEqual(sent(entries, many), many);
  ok(runs < 10);
});

it("stops trying each key of a record whose keys keep changing, and still omits the other fields", () => {
  const scores = z.record(z.string(), Named);
  const records: Schema<unknown>[] = [
    scores.transform((all) => new Map(Object.entries(all))),
    scores.transform(Object.entries),
    z.record(z.string().toLowerCase(), Named),
  ];
  for (const record of records) {
    let runs = 0;
    const schema = z.object({ user: Named, byId: record as z.ZodType }).refine(() => ++runs);
    const byIdOf = (page: number, user: object) =>
      Object.fromEntries(Array.from({ length: 20 }, (_, at) => [`User ${page}/${at}`, user]));
    for (let page = 0; page < 20; page++) sent(schema, { user: ada, byId: byIdOf(page, ada) });
    runs = 0;
    const value = { user: { ...ada, token: "t" }, byId: byIdOf(20, { ...ada, token: "t" }) };
    const kept = sent(schema, value) as typeof value;
    deepEqual(kept.byId, byIdOf(20, { name: "ada" }));
    deepEqual(kept.user, { name: "ada" });
    equal(runs, 3);
  }
});

const numbered = <T>(count: number, item: T) =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`key${at}`, item]));
const Scores = z.record(z.string(), z.number()).transform((all) => new Map(Object.entries(all)));
const Renamed = Named.transform(({ name }) => ({ label: name }));

it("omits them however many names the output lacks", () => {
  const columns = numbered(300, 1);
  const document = numbered(300, { deep: numbered(2, 1) });
  const cases: [schema: z.ZodType, needed: object][] = [
    [Scores, numbered(5_000, 1)],
    [z.any().transform((any) => JSON.stringify(any)), document],
    [z.object({ moved: z.any() }).transform(({ moved }) => ({ to: moved })), { moved: document }],
  ];
  for (const [part, needed] of cases)
    deepEqual(sent(z.object({ user: Named, part }), { user: ada, part: needed }), {
      user: { name: "ada" },
      part: needed,
    });
  const wide = z.object(numbered(300, z.number())).transform(Object.values);
  deepEqual(sent(wide, Object.freeze({ ...columns, hash: "x" })), columns);
  deepEqual(sent(Renamed, { ...ada, ...columns, cache: document }), { name: "ada" });
});

it("omits them from an object that has needed many names over time", () => {
  const sparse = z.object(numbered(300, z.number().optional())).transform(Object.values);
  for (let at = 0; at < 300; at++) deepEqual(sent(sparse, { [`key${at}`]: at, hash: "x" }), { [`key${at}`]: at });
});

it("omits a field although a neighbour, or another variant, needs one of that name", () => {
  const Signer = z.object({ hash: z.string() }).transform(({ hash }) => hash.length);
  const post = { signer: { hash: "own" }, editor: ada };
  deepEqual(sent(z.object({ signer: Signer, editor: Named }), post), { ...post, editor: { name: "ada" } });
  const either = z.union([Named, Signer]);
  deepEqual(sent(either, { hash: "own" }), { hash: "own" });
  deepEqual(sent(either, ada), { name: "ada" });
});

it("omits them although a first step copies every field", () => {
  for (const copy of [structuredClone, (value: unknown) => JSON.parse(JSON.stringify(value))]) {
    const schema = z.preprocess((value) => copy(value), z.object({ user: Renamed, scores: Scores }));
    for (const scores of [numbered(5_000, 1), numbered(2, 1)])
      deepEqual(sent(schema, { user: ada, scores }), { user: { name: "ada" }, scores });
  }
});

it("keeps the fields of which a schema reads only the names", () => {
  const schema = z.object({ user: Named, flags: z.any().transform(Object.keys) });
  for (const flags of [{ a: 1 }, { a: 1 }, numbered(300, 1)])
    deepEqual(sent(schema, { user: ada, flags }), { user: { name: "ada" }, flags });
});

it("does not take an object for a record because it once had many fields to omit", () => {
  const schema = z.preprocess((value) => ({ ...Object(value) }), Renamed);
  sent(schema, { name: "ada", ...numbered(300, 1) });
  deepEqual(sent(schema, ada), { name: "ada" });
});

it("keeps free-form data that ends up where no comparison sees it", () => {
  class Order {
    readonly #meta: unknown;
    constructor(
      readonly id: number,
      meta: unknown,
    ) {
      this.#meta = meta;
    }
    get meta() {
      return this.#meta;
    }
  }
  let runs = 0;
  const order = { id: 1, meta: { a: { b: 1 } } };
  for (const meta of [z.unknown(), z.record(z.string(), z.unknown())]) {
    const Row = z.object({ id: z.number(), meta });
    const hiding = [Row.transform((row) => new Order(row.id, row.meta)), Row.transform((row) => () => row.meta)];
    for (const schema of hiding) deepEqual(sent(schema, { ...order, hash: "x" }), order);
    const rows = z.array(Row.extend({ run: z.number().default(() => ++runs) }));
    const byId = rows.transform((all) => new Map(all.map((row) => [row.id, row])));
    deepEqual(sent(byId, [{ ...order, hash: "x" }]), [order]);
  }
});

it("omits them although the output has only private fields", () => {
  const schema = Named.transform((user) => new URLSearchParams(user));
  deepEqual(sent(schema, ada), { name: "ada" });
});

it("does not try the fields that a schema reads by name", () => {
  let runs = 0;
  const row = z.object(numbered(30, z.number())).transform(Object.values);
  const schema = z.preprocess((rows) => ++runs && rows, z.array(row));
  deepEqual(sent(schema, [{ ...numbered(30, 1), hash: "x" }]), [numbered(30, 1)]);
  equal(runs, 4);
});

it("copies a list only once, however often a schema reads it", () => {
  const seen = new Set();
  const schema = z.any().transform(({ list }) => list.length);
  const twice = z.preprocess((value: { list: unknown }) => seen.add(value.list).add(value.list) && value, schema);
  sent(twice, { list: [1] });
  seen.clear();
  sent(twice, { list: [1] });
  equal(seen.size, 2);
});

it("keeps an entry whose whole output differs in each run", () => {
  const getters = z.record(
    z.string(),
    z.unknown().transform((item) => () => item),
  );
  const schema = getters.transform((all) => ({ all }));
  deepEqual(sent(schema, { a: 1 }), { a: 1 });
});

class Model {
  readonly id: unknown;
  readonly #row: object;
  constructor(row: { id?: unknown }) {
    this.id = row.id;
    this.#row = row;
  }
  get row() {
    return this.#row;
  }
}
const toModel = (row: { id?: unknown }) => new Model(row);

it("keeps a whole object that a transform gets unchecked, reads in part, and holds where no comparison sees it", () => {
  const row = { id: 1, note: "x", owner: { id: 2, note: "y" } };
  const holders: ((row: { id: number; owner: { id: number } }) => unknown)[] = [
    toModel,
    (whole) => ({ id: whole.id, model: new Model(whole) }),
    (whole) => ({ id: whole.id, owner: { id: whole.owner.id }, toRow: () => whole }),
  ];
  for (const unchecked of [z.any(), z.custom<typeof row>((given) => typeof Object(given).id === "number")])
    for (const hold of holders) {
      const held = unchecked.transform(hold);
      deepEqual(sent(held, row), row);
      const page = z.object({ total: z.number(), rows: z.array(held) });
      deepEqual(sent(page, { total: 1, rows: [row], hash: "x" }), { total: 1, rows: [row] });
    }
});

it("omits them from a checked object that becomes an instance", () => {
  const User = z.object({ id: z.number().optional() }).transform(toModel);
  const event = z.discriminatedUnion("kind", [
    z.object({ kind: z.literal("joined"), users: z.map(z.string(), User), first: User }),
    z.object({ kind: z.literal("left") }),
  ]);
  const eventOf = (extra: object) => ({
    kind: "joined",
    users: new Map([["a", { id: 1, ...extra }]]),
    first: { ...extra },
    ...extra,
  });
  deepEqual(sent(event, eventOf({ hash: "x" })), eventOf({}));
});

it("omits them from the variant of a union that becomes an instance", () => {
  const schema = z.union([z.number(), z.object({ user: Named })]).transform((row) => new Model(Object(row)));
  deepEqual(sent(schema, { user: ada, hash: "x" }), { user: { name: "ada" } });
});

it("keeps a whole object that a schema passes on, if a part of the output may hold it", () => {
  const row = { id: 1, note: "x" };
  const refined = z.any().refine(({ id }) => id === 1, { path: ["id"] });
  for (const passing of [refined, z.looseObject({ id: z.number() }), z.record(z.string(), z.unknown())])
    deepEqual(
      sent(
        passing.transform((whole) => ({ id: whole.id, model: new Model(whole) })),
        row,
      ),
      row,
    );
  const beside = z.object({ row: z.any() }).transform(({ row }) => ({ row: { id: row.id }, model: new Model(row) }));
  deepEqual(sent(beside, { row, hash: "x" }), { row });
});

it("omits them from an instance's input, whatever surrounds it and however lenient its fields are", () => {
  const User = z.object({ id: z.coerce.string() }).transform(toModel);
  const cases: [schema: z.ZodType, inputOf: (user: object) => unknown][] = [
    [z.object({ page: z.preprocess(Number, z.number()), user: User }), (user) => ({ page: "1", user })],
    [z.array(User).catch([]), (user) => [user]],
    [z.set(User), (user) => new Set([user])],
    [z.union([z.array(User).max(9), User]), (user) => user],
  ];
  for (const [schema, inputOf] of cases) deepEqual(sent(schema, inputOf({ id: 1, hash: "x" })), inputOf({ id: 1 }));
});

it("omits them from a copy in which a field becomes an instance", () => {
  const schema = z.preprocess(
    (row) => ({ ...Object(row) }),
    z.object({ link: z.string().transform((url) => new URL(url)) }),
  );
  deepEqual(sent(schema, { link: "a:b", hash: "x" }), { link: "a:b" });
});

it("omits them if a first step picks or renames fields, next to a URL", () => {
  const link = z.string().transform((url) => new URL(url));
  const owner = z.preprocess((given: { id: number }) => given.id, z.number());
  const value = { owner: { id: 1, hash: "x" }, link: "a:b" };
  deepEqual(sent(z.object({ owner, link }), value), { owner: { id: 1 }, link: "a:b" });
  const upper = (row: object) =>
    Object.fromEntries(Object.entries(row).map(([name, item]) => [name.toUpperCase(), item]));
  deepEqual(sent(z.preprocess(upper, z.object({ LINK: link })), value), { link: "a:b" });
});

it("disguises a kind of record only once", () => {
  let fallbacks = 0;
  const User = z.object({ id: z.number() }).transform(toModel);
  const schema = z.array(User.catch(() => new Model({ id: ++fallbacks })));
  const row = { id: 1, hash: "x" };
  for (const rows of [[row, { ...row }], [row]])
    deepEqual(
      sent(schema, rows),
      rows.map(({ id }) => ({ id })),
    );
  equal(fallbacks, 1);
});

it("tells a stripped object from one that is handed on, in Valibot and ArkType too", () => {
  const row = { id: 1, note: "x" };
  deepEqual(sent(v.pipe(v.any(), v.transform(toModel)), row), row);
  deepEqual(sent(type({ id: "number" }).pipe(toModel), row), row);
  const User = v.pipe(
    v.object({ id: v.number() }),
    v.transform((user) => toModel(user)),
  );
  deepEqual(sent(User, row), { id: 1 });
  deepEqual(sent(type({ "+": "delete", id: "number" }).pipe(toModel), row), { id: 1 });
});
