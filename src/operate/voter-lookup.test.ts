import { deepEqual, equal, throws } from "node:assert/strict";
import { test } from "node:test";
import { labelPeers } from "../discovery/index.ts";
import { hash } from "../identity/index.ts";
import { findVoter, nameOf, type VoterReport } from "./voter-lookup.ts";

test("voters with the same name are shown and found by port or short id", () => {
  const peers = [7001, 7002].map((port) => ({ id: hash(`${port}`), name: "web", address: `[::1]:${port}` }));
  const labels = labelPeers(peers);
  const voters = peers.map((peer) => ({ ...peer, label: labels.get(peer.id) })) as unknown as VoterReport[];
  deepEqual(voters.map(nameOf), ["web:7001", "web:7002"]);
  // `status` also sees nodes that are not voters, so it may show a different label.
  for (const text of ["web:7002", `web#${hash("7002").slice(0, 10)}`]) equal(findVoter(voters, text), voters[1]);
  throws(() => findVoter(voters, "web"), /several voters are called `web`. The voters are web:7001 .*, web:7002 /);
});
