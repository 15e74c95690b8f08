// Jobs that a newer process adds during a deploy, and that older workers cannot decode.
import { deepEqual, equal } from "node:assert/strict";
import { type CollectionGroup, defineQueue, type Queue } from "../../../src/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { Held, observer, soon, summary, voter } from "./setup.ts";

function mailsOf(group: CollectionGroup, build: "old" | "new"): Queue<string> {
  const decode = (bytes: Uint8Array): string => {
    const text = Buffer.from(bytes).toString();
    if (build === "old" && text.startsWith("v2")) throw new Error("unknown format");
    return text;
  };
  const codec = { name: "text", encode: (value: string) => Buffer.from(value), decode };
  return group.collection(defineQueue<string>("mails", { codec }));
}

scenario("a job that an old worker keeps postponing reaches a new one within seconds", async (nodes) => {
  const [old, mails] = [mailsOf(await voter(nodes, "ada"), "old"), mailsOf(await observer(nodes, "bob"), "new")];
  const ran: string[] = [];
  old.work(({ value }) => void ran.push(value), { attempts: 1 });
  await mails.addMany(["v2", "v1"].map((id) => ({ id, value: id })));
  await nodes.sleep(25_000);
  deepEqual(ran, ["v1"]);
  mails.work(() => {}, { attempts: 1 });
  await soon(nodes, () => summary(mails, "v2") === "done 1", 4_000);
});

for (const key of [undefined, "shop"]) {
  scenario(`an idle old worker leaves a job ${key ? "with" : "without"} a key to a busy new one`, async (nodes) => {
    const [old, mails] = [mailsOf(await voter(nodes, "ada"), "old"), mailsOf(await observer(nodes, "bob"), "new")];
    const held = new Held();
    mails.work(held.handler, { concurrency: 2 });
    await mails.add("long");
    await soon(nodes, () => held.all.length === 1);
    old.work(() => {});
    await soon(nodes, () => mails.workers.length === 2);
    await mails.add("v2", { key });
    await soon(nodes, () => held.all.length === 2);
    equal(held.at(1).job.attempt, 1);
    for (const { resolve } of held.all) resolve();
  });
}
