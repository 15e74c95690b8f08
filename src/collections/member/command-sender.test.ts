import { deepEqual, equal, rejects } from "node:assert/strict";
import { test } from "node:test";
import { encoded } from "../../../test/features/collections/replicas.ts";
import { mosaikError, type Receipt, VirtualWorld } from "../../env/index.ts";
import { CollectionsState, KIND, OPERATION_TYPES, type Write } from "../state/index.ts";
import { CommandSender, type CommandSenderOptions } from "./command-sender.ts";

/** A group that applies all commands without notifying any listener. */
function lostAnswers(): { readonly sender: CommandSender; readonly state: CollectionsState } {
  const state = new CollectionsState(OPERATION_TYPES);
  let position = 0;
  const results = new Map<Receipt, unknown>();
  const group = {
    state: "online",
    get position() {
      return position;
    },
    async execute(write: Write) {
      const receipt = `receipt ${write.call}` as Receipt;
      results.set(receipt, state.apply(write, { position: ++position, timeMs: 0 } as never));
      throw mosaikError("outcome-unknown", "lost", {
        outcome: "unknown",
        details: { receipt },
        hidden: { rejected: [] },
      });
    },
    outcomeOf: async (receipt: Receipt) => ({ position, result: results.get(receipt) }),
  } as unknown as CommandSenderOptions["group"];
  const until: CommandSenderOptions["until"] = async (probe) => probe() as never;
  const env = new VirtualWorld({ seed: 1 }).env("process");
  return { sender: new CommandSender({ env, group, state: () => state, live: () => state, until }), state };
}

const list = { kind: KIND.list, collection: "jobs" } as const;
const push = { ...list, code: 10, lengthMax: 0, value: encoded("job") };
const shift = { ...list, code: 11, isFirst: true };

test("`outcomeOf` still returns a taken item after many internal commands have lost their replies", async () => {
  const { sender } = lostAnswers();
  await rejects(sender.send([push], {}), { code: "outcome-unknown" });
  const request = { operations: [shift], resultOf: (answer: unknown) => ({ answer }) };
  await rejects(
    sender.write(() => request, {}, 1_000),
    { code: "outcome-unknown" },
  );
  for (let count = 0; count < 100; count++) await rejects(sender.send([], {}), { code: "outcome-unknown" });
  deepEqual((await sender.outcomeOf("receipt 2" as Receipt))?.result, { answer: encoded("job") });
});

test("an item that another process took is never reported as nothing", async () => {
  const { sender, state } = lostAnswers();
  await rejects(sender.send([push], {}), { code: "outcome-unknown" });
  await rejects(sender.send([shift], {}), { code: "outcome-unknown" });
  equal(state.bytes, 0);
  equal((await sender.outcomeOf("receipt 1" as Receipt))?.result, 1);
  await rejects(sender.outcomeOf("receipt 2" as Receipt), { code: "result-unavailable" });
});
