import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { describe, it } from "node:test";
import { inspect } from "node:util";
import { z } from "zod";
import { guardedLogger, MosaikError, silentLogger } from "../env/index.ts";
import { parseWithSchema, type Schema, validate } from "./standard-schema.ts";

const Price = z.object({ cents: z.number().int(), currency: z.string().default("EUR") });

describe("validate", () => {
  it("returns the schema's output", () => {
    deepEqual(validate(Price, { cents: 5, more: 1 }), { ok: true, value: { cents: 5, currency: "EUR" } });
  });

  it("returns the issues of an invalid value", () => {
    const result = validate(Price, { cents: 5.5 });
    ok(!result.ok);
    deepEqual(result.issues[0]?.path, ["cents"]);
  });

  it("refuses a schema that would have to be awaited, and swallows its rejection", () => {
    const answer = Promise.reject(new Error("not now"));
    const slow = { "~standard": { version: 1, vendor: "test", validate: () => answer } } as unknown as Schema<string>;
    throws(
      () => validate(slow, "x"),
      (error) => MosaikError.is(error, "bad-option") && error.details.option === "schema",
    );
    throws(
      () =>
        validate(
          z.string().refine(async () => true),
          "x",
        ),
      (error) => MosaikError.is(error, "bad-option"),
    );
  });

  it("rejects a schema that returns a thenable", () => {
    // biome-ignore lint/suspicious/noThenProperty: that is the case
    const answer = { then: (resolve: (result: object) => void) => resolve({ value: 1 }) };
    const foreign = {
      "~standard": { version: 1, vendor: "test", validate: () => answer },
    } as unknown as Schema<number>;
    throws(
      () => validate(foreign, "x"),
      (error) => MosaikError.is(error, "bad-option"),
    );
  });
});

describe("parse", () => {
  it("keeps a library's issues readable, but leaves the values in them out of JSON and logs", () => {
    const input = { user: 1, password: "secret" };
    const issues = [{ type: "number", message: "no", input: "secret", path: [{ input, key: "password" }] }];
    const valibot: Schema<unknown> = { "~standard": { version: 1, vendor: "valibot", validate: () => ({ issues }) } };
    throws(
      () => parseWithSchema(valibot, input, "a login"),
      (error) => {
        ok(MosaikError.is(error, "schema-rejected"));
        deepEqual(error.details.issues, issues);
        const shown = [{ type: "number", message: "no", path: ["password"] }];
        deepEqual(JSON.parse(JSON.stringify(error)).details.issues, shown);
        const texts = [inspect(error, { depth: null })];
        const logger = { ...silentLogger, warn: (fields: object) => void texts.push(JSON.stringify(fields)) };
        guardedLogger(logger, silentLogger).warn({ cause: error }, "failed");
        deepEqual(
          texts.map((text) => text.includes("secret")),
          [false, false],
        );
        return true;
      },
    );
  });

  it("leaves the issues of zod as they are", () => {
    const schema = z.strictObject({ size: z.enum(["small", "large"]) });
    const value = { size: "huge", colour: "red" };
    const result = validate(schema, value);
    equal(JSON.stringify(!result.ok && result.issues), JSON.stringify(schema.safeParse(value).error?.issues));
  });

  it("gives the output, or throws with the issues and the caller's value, which no log prints", () => {
    equal(parseWithSchema(Price, { cents: 1 }, "a price").currency, "EUR");
    const value = { cents: "secret" };
    throws(
      () => parseWithSchema(Price, value, "a price"),
      (error) => {
        ok(MosaikError.is(error, "schema-rejected"));
        equal(error.outcome, "not-applied");
        equal(error.details.rejected[0], value);
        equal(error.details.issues.length, 1);
        ok(error.message.startsWith("a price does not match its schema"));
        ok(!JSON.stringify(error).includes("secret") && !JSON.stringify(error.details).includes("secret"));
        return true;
      },
    );
  });
});
