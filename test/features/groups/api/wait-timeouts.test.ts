import { rejects } from "node:assert/strict";
import { defineClassMachine } from "../../../../src/index.ts";
import { scenario } from "../../../support/groups/nodes.ts";

scenario("the message of a `when.online` that timed out says why the group is offline", async (nodes) => {
  const join = async (name: string) => {
    const machine = defineClassMachine("fees", () => ({ signature: () => name, apply() {}, query() {} }), {
      commands: "unnamed",
    });
    return (await nodes.start(name)).groups.join("fees", { machine, expect: 2 });
  };
  await join("ada");
  await rejects((await join("bob")).when.online({ timeoutMs: 3_000 }), {
    code: "timeout",
    message: /timed out after 3000 ms: .*signatures differ.* \(timeout\)$/,
  });
});
