// Commands that write replicate the group, whatever its size.
import { equal } from "node:assert/strict";
import { test } from "node:test";
import { defineQueue, Network } from "../../../src/index.ts";
import { mosaik } from "./mosaik.ts";

test("mosaik jobs cancels a job in a backlog that exceeds the default `maxBytes`", async (t) => {
  const secret = "a secret of this test only";
  const service = await Network.create("shop", { secret, listen: "127.0.0.1:0", logger: false });
  t.after(() => service.close());
  const group = service.collections.join("shop", { expect: 1, maxBytes: 2 ** 28 });
  await group.when.online();
  const mail = group.collection(defineQueue<Uint8Array>("mail"));
  const value = new Uint8Array(1_000_000);
  await mail.addMany(Array.from({ length: 70 }, (_, at) => ({ id: `${at}`, value })));
  const env = { MOSAIK_NETWORK: "shop", MOSAIK_BOOTSTRAP: service.status().addresses.join(), MOSAIK_SECRET: secret };
  const { stdout, stderr } = await mosaik(["jobs", "cancel", "shop/mail", "7", "--timeout", "30s"], env);
  equal(stdout, "cancelled 1 job\n", stderr);
});
