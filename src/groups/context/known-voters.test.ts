import { deepEqual, equal, throws } from "node:assert/strict";
import { test } from "node:test";
import { hash, type PeerId } from "../../identity/index.ts";
import { KnownVoters } from "./known-voters.ts";

const [ada, bob] = [hash("ada") as PeerId, hash("bob") as PeerId];

test("voters outlive the process, with name, address and last sign of life", () => {
  const voters = new KnownVoters();
  let news = 0;
  voters.onNews = () => news++;
  voters.heard(ada, { name: "ada", addresses: ["10.0.0.1:7000"] }, 1_000);
  voters.heard(bob, { name: "", addresses: [] }, 2_000);
  voters.heard(ada, { name: "ada", addresses: ["10.0.0.1:7000"] }, 3_000);
  equal(news, 2, "a sign of life is no news");
  const later = new KnownVoters();
  later.load(voters.encode());
  deepEqual(later.all, voters.all);
  deepEqual(later.get(ada), { name: "ada", addresses: ["10.0.0.1:7000"], heardMs: 3_000 });
});

test("only the last voters are kept, and a damaged file adds none", () => {
  const voters = new KnownVoters();
  for (let i = 0; i < 300; i++) voters.heard(hash(`${i}`) as PeerId, { name: `${i}`, addresses: [] }, i);
  equal(voters.all.length, 256);
  equal(voters.get(hash("43") as PeerId), undefined);
  const other = new KnownVoters();
  throws(() => other.load(voters.encode().subarray(0, 1_000)));
  equal(other.all.length, 0);
});
