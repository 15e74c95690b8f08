import { deepEqual } from "node:assert/strict";
import { MosaikError } from "../../../src/env/index.ts";
import type { PeerId } from "../../../src/identity/index.ts";
import type { SimMember } from "../../../src/sim/simulate.ts";
import { RunViolation } from "../invariants/index.ts";
import { Counter } from "./cast.ts";
import { story } from "./story.ts";
import type { StorySim } from "./story-sim.ts";

type Voter = SimMember<typeof Counter>;

/** Asks for a removal. @returns the reason of a refusal */
async function remove(by: Voter, lost: PeerId): Promise<string> {
  try {
    await by.group.removeVoter(lost);
    return "removed";
  } catch (error) {
    if (MosaikError.is(error, "remove-refused")) return error.details.reason;
    throw error;
  }
}

/** Removes a lost voter as a person would: one that was heard too lately, or had no leader to remove it, is tried again. */
function removeLost(sim: StorySim, by: Voter, lost: PeerId): Promise<void> {
  // After a leader change, it may be unknown that the first attempt took effect.
  const isDone = async (): Promise<boolean> => ["removed", "no-voter"].includes(await remove(by, lost));
  return sim.until(isDone, { withinMs: 90_000 });
}

/** A removal that costs the group more than the lost voter is a violation. */
function expect(what: string, found: unknown, wanted: unknown): void {
  try {
    deepEqual(found, wanted);
  } catch (cause) {
    throw new RunViolation("survives-operators", `${what}: ${JSON.stringify(found)}`, cause);
  }
}

async function add({ group }: Voter): Promise<unknown> {
  const done = await group.execute({ add: 1 }, { timeoutMs: 20_000 }).catch((cause: unknown) => {
    throw new RunViolation("survives-operators", "a group without its lost voters takes commands", cause);
  });
  return done.result;
}

story("of five voters two are lost and removed, and the group survives the loss of a third", async (sim) => {
  const { ada, bob, cyd, dan, eve } = await sim.group(Counter, ["ada", "bob", "cyd", "dan", "eve"]);
  await add(ada);
  const lost = [dan.network.peerId, eve.network.peerId];
  // One process is killed. The other machine loses its power, so its links look up for a while.
  dan.crash();
  eve.pause();
  for (const peer of lost) await removeLost(sim, bob, peer);
  expect("only the lost voters go", bob.group.voters, 3);
  expect("a command is applied once", await add(ada), 2);
  cyd.crash();
  expect("a command is applied once", await add(bob), 3);

  // All come back with their disks. The removed ones follow, and get their votes by the usual rules.
  await cyd.restart();
  await dan.restart();
  eve.resume();
  await sim.until(() => bob.group.voters === 5, { withinMs: 60_000 });
  expect("all have the same state", (await eve.group.query("value", { timeoutMs: 20_000 })).result, 3);
});

story("a voter that answers is not removed, and one that comes back meanwhile has its vote in the end", async (sim) => {
  const { ada, bob, cyd } = await sim.group(Counter, ["ada", "bob", "cyd"]);
  const lost = cyd.network.peerId;
  const reason = await remove(ada, lost);
  await sim.sleep(1_000);
  expect("a voter that answers stays", [reason, ada.group.voters], ["answers", 3]);
  cyd.crash();
  await sim.sleep(sim.random() * 15_000);
  const removal = remove(bob, lost);
  await sim.sleep(sim.random() * 3_000);
  await cyd.restart();
  await removal;
  const isWhole = (): boolean => ada.group.voters === 3 && cyd.group.state === "online";
  await sim.until(isWhole, { withinMs: 60_000 });
  await sim.until(() => cyd.group.voters === 3, { withinMs: 10_000 });
  bob.crash();
  expect("the voter that came back counts", await add(cyd), 1);
});

story("a removal that is asked at a follower outlives its leader, which then goes the same way", async (sim) => {
  const { ada, bob, cyd, dan, eve } = await sim.group(Counter, ["ada", "bob", "cyd", "dan", "eve"]);
  const lost = [eve.network.peerId, ada.network.peerId];
  await sim.elect(ada);
  eve.crash();
  await sim.sleep(sim.random() * 12_000);
  const removal = removeLost(sim, bob, lost[0] as PeerId);
  await sim.sleep(sim.random() * 1_000);
  ada.crash();
  await removal;
  await removeLost(sim, cyd, lost[1] as PeerId);
  expect("only the lost voters go", cyd.group.voters, 3);
  dan.crash();
  expect("the group survives one more loss", await add(bob), 1);
});
