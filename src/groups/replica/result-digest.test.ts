import { deepEqual, equal, fail, notEqual } from "node:assert/strict";
import { describe, it } from "node:test";
import { Rejection } from "../../env/index.ts";
import { areComparable, digestOf, digestWithFieldsOf } from "./result-digest.ts";

const of = (result: unknown): number | undefined => digestOf({ type: "applied", result });

describe("the digest of a command's outcome", () => {
  it("tells values of all kinds apart", () => {
    const values = [
      undefined,
      null,
      true,
      false,
      0,
      1,
      0.1,
      Number.NaN,
      "",
      "a",
      "b",
      2n,
      [],
      [1],
      [1, 2],
      [[1], 2],
      { a: 1 },
      { a: 2 },
      { b: 1 },
      new Date(5),
      new Set([3]),
      new Map([[1, 2]]),
      new Uint8Array([1, 2]),
      new Uint8Array([2, 1]),
    ];
    equal(new Set(values.map(of)).size, values.length);
  });

  it("distinguishes a rejection from a result, and reasons from each other", () => {
    const rejected = (reason: string): number | undefined =>
      digestOf({ type: "rejected", rejection: new Rejection(reason) } as Parameters<typeof digestOf>[0]);
    notEqual(rejected("full"), rejected("gone"));
    notEqual(rejected("full"), of("full"));
  });

  it("ignores differences that a restore may cause, such as undefined fields and -0", () => {
    equal(of({ a: 1, b: undefined }), of({ a: 1 }));
    equal(of(-0), of(0));
  });

  it("is absent for a result that cannot be inspected, and present for a rejection without a reason", () => {
    const broken = {
      get a(): never {
        throw new Error("no");
      },
    };
    equal(of(broken), undefined);
    const rejection = new Rejection(undefined as never);
    equal(typeof digestOf({ type: "rejected", rejection }), "number");
  });

  it("is that of 0.13.0, whose members compare it", () => {
    const long = "x".repeat(70);
    const results = [7, long, { id: long, next: 1 }, { a: [1, "two", Uint8Array.of(3)], [long]: 4, b: 5 }];
    deepEqual(results.map(of), [1152844131, 2536659769, 144643832, 2301372628]);
  });

  it("ignores the end of a very large result", () => {
    const long = Array.from({ length: 10_000 }, (_, i) => i);
    equal(of(long), of([...long.slice(0, 9_999), 0]));
  });
});

describe("the digest of an application's result", () => {
  const digest = (result: unknown) => digestWithFieldsOf({ type: "applied", result }) ?? fail("it is unreadable");
  function compare(a: unknown, b: unknown): "equal" | "different" | "not compared" {
    if (!areComparable(digest(a), digest(b))) return "not compared";
    return digest(a).digest === digest(b).digest ? "equal" : "different";
  }
  const numbers = (count: number, last: number) => [...Array.from({ length: count - 1 }, () => 0), last];

  it("covers 1,024 values, and those after a long text", () => {
    equal(compare(numbers(1_023, 1), numbers(1_023, 2)), "different");
    equal(compare(numbers(1_024, 1), numbers(1_024, 2)), "equal");
    const note = "x".repeat(5_000);
    equal(compare({ note, price: 200 }, { note, price: 299 }), "different");
  });

  it("ignores the order of keys, and undefined fields", () => {
    equal(compare({ a: 1, b: 2, c: 3 }, { c: 3, d: undefined, a: 1, b: 2 }), "equal");
    equal(compare({ a: 1, b: 2 }, { b: 1, a: 2 }), "different");
  });

  it("is not compared with that of a result that has gained a field, even if its name occurs elsewhere", () => {
    equal(compare({ id: 1 }, { id: 1, cents: 2 }), "not compared");
    equal(compare(undefined, { id: 1 }), "not compared");
    equal(compare({ item: { cents: 2 } }, { cents: 2, item: { cents: 2 } }), "not compared");
    equal(
      compare(
        [{ id: 1, cents: 2 }, { id: 2 }],
        [
          { id: 1, cents: 2 },
          { id: 2, cents: 2 },
        ],
      ),
      "not compared",
    );
  });

  it("is compared with that of a rejection, but not with a digest of 0.13.0", () => {
    const rejected = digestWithFieldsOf({ type: "rejected", rejection: new Rejection("full") }) ?? fail();
    equal(areComparable(rejected, digest({ id: 1 })), true);
    equal(areComparable(rejected, { digest: 1 }), false);
  });
});
