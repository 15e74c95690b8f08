import { equal, notEqual } from "node:assert/strict";
import { describe, it } from "node:test";
import { Rejection } from "../../env/index.ts";
import { digestOf } from "./result-digest.ts";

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

  it("ignores the end of a very large result", () => {
    const long = Array.from({ length: 10_000 }, (_, i) => i);
    equal(of(long), of([...long.slice(0, 9_999), 0]));
  });
});
