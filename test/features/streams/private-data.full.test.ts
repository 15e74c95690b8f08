// Stripped fields between today's code and the real code of 0.13.0. It needs the git history.
import { deepEqual } from "node:assert/strict";
import { z } from "zod";
import { defineService } from "../../../src/index.ts";
import { type Build, releaseWith } from "../../compat/builds/builds.ts";
import { scenario } from "../../support/groups/nodes.ts";

const release = await releaseWith<Build & { defineService: typeof defineService }>(
  "0.13.0",
  'export { defineService } from "./src/services/index.ts";',
);
const Named = z.object({ name: z.string() });
const ada = { name: "ada", hash: "x9f2" };

scenario(
  "0.13.0 accepts a reply without its stripped fields, and its request may still have a field that is renamed",
  async (nodes) => {
    let ids = 0;
    const schemas = {
      request: Named.transform(({ name }) => ({ label: name })),
      reply: Named.extend({ id: z.number().default(() => ++ids) }),
    };
    const [current, old] = [await nodes.start("new"), await nodes.start("old", { create: release.createNode })];
    current.services.serve(defineService("user", schemas), ({ label }) => ({ ...ada, name: label }));
    deepEqual(await old.services.connect(release.defineService("user", schemas)).call(ada), { name: "ada", id: 1 });
  },
  [1],
);
