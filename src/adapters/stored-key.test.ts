import { equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { storedKey } from "./stored-key.ts";

describe("storedKey", () => {
  it("keeps every key that version 0.2.0 accepted", () => {
    for (const key of ["", "ada", "\0", "x".repeat(1_024), "é".repeat(512), "😀"]) equal(storedKey(key), key);
  });

  it("maps other keys to distinct keys that are valid", () => {
    const keys = ["x".repeat(1_025), "x".repeat(1_026), "é".repeat(513), "\ud800", "\ud801"].map(storedKey);
    equal(new Set(keys).size, 5);
    for (const key of keys) equal(key.length < 64 && key.isWellFormed(), true);
  });

  it("keeps its hash function, because the result is stored", () => {
    equal(storedKey("x".repeat(1_025)), "\0sha256:qbVvo2o5sZ-Au-YL1YM19t_Soi3N8epBxns0PJRvszI");
  });
});
