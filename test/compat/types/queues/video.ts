// Parts that are encoded in parallel and continue after a crash, then one job that joins them.
import { defineQueue, Network, Rejection } from "mosaik";

declare function encode(video: string, part: number, second: number, signal: AbortSignal): Promise<void>;
declare function concat(files: string[]): Promise<string>;

const network = await Network.fromEnv("media");
const media = network.collections.join("media", { leadership: "observer" }); // a busy process should not vote
const parts = media.collection(defineQueue<{ video: string; part: number }, string, { seconds: number }>("parts"));
const joins = media.collection(defineQueue<{ video: string }, string>("joins"));

parts.work(async (job) => {
  const { video, part } = job.value;
  for (let second = job.progress?.seconds ?? 0; second < 60; second++) {
    await encode(video, part, second, job.signal);
    await job.save({ seconds: second + 1 });
  }
  return `${video}-${part}.mp4`;
});

joins.work((job) => {
  const files = job.after.map(({ id }) => {
    const part = parts.get(id);
    if (part?.state !== "done") throw new Rejection("part-missing", { id });
    return part.result;
  });
  return concat(files);
});

const after = [0, 1, 2].map((part) => ({ queue: "parts", id: `cats/${part}` }));
await media.transaction((on) => {
  for (const [part, { id }] of after.entries()) on(parts).add({ video: "cats", part }, { id });
  on(joins).add({ video: "cats" }, { id: "cats", after });
});

for await (const { id, job } of parts.watch({ where: (id) => id.startsWith("cats/") }))
  console.log(id, job?.state, job?.progress?.seconds);
