import { defineQueue, defineService } from "../../../src/index.ts";
import { RunViolation } from "../invariants/index.ts";
import { story } from "./story.ts";

const Mails = defineQueue<string, string>("mails");
const Render = defineService<string, string>("render");

story("a job on a closing node calls a service of that node, and is done after one attempt", async (sim) => {
  const [ada, bob] = [await sim.node("ada"), await sim.node("bob")];
  const seen = bob.network.collections.join("shop", { expect: 1 }).collection(Mails);
  const mails = ada.network.collections.join("shop", { leadership: "observer" }).collection(Mails);
  ada.network.services.serve(Render, (name) => `Dear ${name}`);
  const render = ada.network.services.connect(Render);
  let isRunning = false;
  mails.work(async ({ value, signal }) => {
    isRunning = true;
    await sim.sleep(500 + 3_000 * sim.random());
    return render.call(value, { signal });
  });
  await seen.add("Ada", { id: "ada" });
  await sim.until(() => isRunning, { withinMs: 20_000 });
  await ada.network.close();
  const job = seen.get("ada");
  if (job?.state !== "done" || job.attempts !== 1)
    throw new RunViolation("job-runs", `the job is ${job?.state} after ${job?.attempts} attempts`);
});
