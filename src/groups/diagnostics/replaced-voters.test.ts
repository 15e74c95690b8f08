import { equal } from "node:assert/strict";
import { test } from "node:test";
import { resemblanceOf } from "./replaced-voters.ts";

const VOTER = { name: "app-1", addresses: ["10.0.0.1:7000"], heardMs: 1_000_000 };
const nodeOf = (name: string, address: string, startMs = 1_001_000) => [
  { name, addresses: [address], version: { startMs } },
];

test("a new node resembles a voter by its address, or else by its name", () => {
  equal(resemblanceOf(VOTER, nodeOf("other", "10.0.0.1:7000"), ["app-1"]), "address");
  equal(resemblanceOf(VOTER, nodeOf("app-1", "10.0.0.9:7000"), ["app-0", "app-1"]), "name");
  equal(resemblanceOf(VOTER, nodeOf("other", "10.0.0.9:7000"), ["app-1"]), undefined);
});

test("a name does not count if voters share it, or if the node ran next to the voter", () => {
  equal(resemblanceOf(VOTER, nodeOf("app-1", "10.0.0.1:7001"), ["app-1", "app-1"]), undefined);
  equal(resemblanceOf(VOTER, nodeOf("app-1", "10.0.0.1:7001", 500_000), ["app-1"]), undefined);
});
