import { type Group, type GroupRule, MosaikError } from "../../../src/index.ts";
import type { SimNode } from "../../../src/sim/simulate.ts";
import { RunViolation } from "../invariants/index.ts";
import { Counter } from "./cast.ts";
import { story } from "./story.ts";
import type { StorySim } from "./story-sim.ts";

const ROLES: GroupRule = { write: { tags: "write" }, vote: { tags: "vote" } };

interface Member {
  readonly node: SimNode;
  readonly group: Group<typeof Counter>;
}

/** @param require - a laxer rule leaves the check to the leader */
async function join(sim: StorySim, name: string, tags: readonly string[], require = ROLES): Promise<Member> {
  const node = await sim.node(name, { tags });
  return { node, group: node.network.groups.join("counter", { machine: Counter, expect: 3, require }) };
}

async function found(sim: StorySim): Promise<readonly [Member, Member, Member]> {
  const all = ["write", "vote"];
  const initialMembers = [
    await join(sim, "ada", all),
    await join(sim, "bob", all),
    await join(sim, "cyd", all),
  ] as const;
  await sim.until(() => initialMembers.every(({ group }) => group.state === "online"), { withinMs: 60_000 });
  return initialMembers;
}

function check(holds: boolean, promise: string): void {
  if (!holds) throw new RunViolation("roles", promise);
}

/** @returns false if the command was refused */
function add({ group }: Member): Promise<boolean> {
  return group.execute({ add: 1 }, { timeoutMs: 60_000 }).then(
    () => true,
    (error: unknown) => {
      if (MosaikError.is(error, "not-allowed")) return false;
      throw error;
    },
  );
}

const votes = ({ group }: Member, { node }: Member): boolean =>
  group.members.some(({ id, role }) => id === node.network.peerId && role === "voter");

story(
  "22: readers without a rule of their own neither write nor vote, whoever leads and also when a voter dies",
  async (sim) => {
    const [ada, bob, cyd] = await found(sim);
    const readers = [await join(sim, "dan", [], {}), await join(sim, "eve", [], {})];
    for (const { node, group } of [ada, bob, cyd]) {
      await group.transferLeadership(node.network.peerId);
      for (const reader of readers) check(!(await add(reader)), "a reader's command is refused");
      await sim.sleep(sim.random() * 2_000);
    }
    cyd.node.crash();
    await sim.sleep(35_000);
    for (const reader of readers) check(!votes(ada, reader), "a reader gets no vote");
    check((await ada.group.query("value")).result === 0, "the log has no command of a reader");
  },
);

story(
  "a writer is revoked while its leader is cut off, and each of its calls says truly whether it was applied",
  async (sim) => {
    const initialMembers = await found(sim);
    const writer = await join(sim, "dan", ["write"], {});
    const calls: Promise<boolean>[] = [];
    for (let round = 0; round < 3; round++) {
      // The first command opens a session, once the leader knows that the writer has its tag.
      await sim.until(() => add(writer), { withinMs: 20_000 });
      calls.push(Promise.resolve(true));
      const leader = initialMembers.find(({ group }) => group.isLeader) ?? initialMembers[0];
      const cutAt = Math.floor(sim.random() * 30);
      for (let step = 0; step < 30; step++) {
        calls.push(add(writer));
        if (step === 10) writer.node.network.discovery.advertise({ removeTags: "write" });
        if (step === cutAt)
          sim.cut(
            leader.node,
            [writer, ...initialMembers].filter((other) => other !== leader).map(({ node }) => node),
          );
        await sim.sleep(1);
      }
      await sim.sleep(4_000);
      sim.heal();
      await Promise.all(calls);
      writer.node.network.discovery.advertise({ addTags: "write" });
    }
    const applied = (await Promise.all(calls)).filter(Boolean).length;
    const { result } = await writer.group.query("value", { timeoutMs: 20_000 });
    check(result === applied, `${applied} calls succeeded, and ${result} commands were applied`);
  },
);

story("voters that cease to fit keep their votes until successors have theirs", async (sim) => {
  const [ada, bob, cyd] = await found(sim);
  for (const { node } of [ada, bob]) node.network.discovery.advertise({ removeTags: "vote" });
  await sim.sleep(3_000 + sim.random() * 3_000);
  check(cyd.group.voters === 3, "a voter without a successor stays");
  const successors = [await join(sim, "dan", ["vote"]), await join(sim, "eve", ["vote"])];
  const areReplaced = (): boolean => {
    check(cyd.group.voters >= 3, "a successor votes before the voter goes");
    return cyd.group.voters === 3 && successors.every((successor) => votes(cyd, successor));
  };
  await sim.until(areReplaced, { withinMs: 60_000 });
  check(await add(ada), "a former voter still writes");
});
