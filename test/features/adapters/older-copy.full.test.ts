// Definitions that a dependency makes with its own, older copy of the package. It needs the git history.
import { throws } from "node:assert/strict";
import type * as mosaik from "../../../src/index.ts";
import { type Build, releaseWith } from "../../compat/builds/builds.ts";
import { latestVersion } from "../../compat/builds/releases.ts";
import { scenario } from "../../support/groups/nodes.ts";

type Copy = Build & typeof mosaik;
const DEFINERS = 'export { defineStream, defineTopic } from "./src/index.ts";';
const copyOf = (version: string) => releaseWith<Copy>(version, DEFINERS);
const [previous, withoutRevision, old] = [await copyOf(latestVersion()), await copyOf("0.12.0"), await copyOf("0.8.0")];
const REFUSED = { code: "bad-option", message: /`tea` comes from an older copy of mosaik: upgrade the dependency/ };

scenario("a definition whose code or fields are outdated is rejected with the fix", async (nodes) => {
  const { collections, streams, topics } = await nodes.start("ada");
  const shop = collections.join("shop", { expect: 1 });
  throws(() => shop.collection(withoutRevision.defineMap("tea")), REFUSED);
  throws(() => streams.consume(old.defineStream("tea")), REFUSED);
  throws(() => topics.open(old.defineTopic("tea")), REFUSED);
  // Those of the previous release work.
  await shop.collection(previous.defineMap<string, number>("tea")).set("green", 1);
  streams.consume(previous.defineStream("tea"));
  topics.open(previous.defineTopic("tea"));
});
