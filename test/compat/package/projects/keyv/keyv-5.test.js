import keyvTestSuite, { keyvIteratorTests } from "@keyv/test-suite";
import Keyv from "keyv";
import { Network } from "mosaik";
import { keyvStore } from "mosaik/adapters";
import * as vitest from "vitest";

const network = await Network.create("keyv-5", { listen: "127.0.0.1:0", logger: false });
const group = network.collections.join("web", { expect: 1 });
vitest.afterAll(() => network.close());

for (const options of [{}, { consistency: "strong", evictAboveBytes: 1_000_000 }]) {
  vitest.describe(JSON.stringify(options), () => {
    const store = () => keyvStore(group, options);
    keyvTestSuite(vitest, Keyv, store);
    keyvIteratorTests(vitest, Keyv, store);
  });
}
