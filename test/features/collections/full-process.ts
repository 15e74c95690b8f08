/** A member of a group of collections, for tests of full groups. Fills the group if it is empty, says how many entries there are, and ends. */
import { defineMap, MosaikError, Network } from "../../../src/index.ts";

const [dataDir, maxBytes] = process.argv.slice(2) as [string, string];
const network = await Network.create("full", { dataDir, logger: false });
const group = network.collections.join("texts", { expect: 1, maxBytes: Number(maxBytes) });
const texts = group.collection(defineMap<number, string>("texts"));
await group.when.online();
await group.sync();

function* endless(): Generator<[number, string]> {
  for (let number = 0; ; number++) yield [number, `${number}`.padEnd(1_000)];
}
if (texts.size === 0) {
  await texts.setMany(endless()).catch((error: unknown) => {
    if (!MosaikError.is(error, "group-full")) throw error;
  });
}
console.log(texts.size);
await network.close();
