import { equal, notEqual } from "node:assert/strict";
import { it } from "node:test";
import { Certificate } from "../../../test/support/access/authority.ts";
import { IntermediateCache } from "./intermediate-cache.ts";

it("the 16 intermediates that were read last are kept, and no more", async () => {
  const root = await Certificate.root("root");
  const [usual, rare] = [(await root.authority("usual")).der, (await root.authority("rare")).der];
  const intermediates = new IntermediateCache();
  const [ofRare, ofUsual] = [intermediates.read(rare), intermediates.read(usual)];
  for (let i = 0; i < 15; i++) intermediates.read((await root.authority(`other ${i}`)).der);
  equal(intermediates.read(Uint8Array.from(usual)), ofUsual);
  notEqual(intermediates.read(rare), ofRare);
});
