// Turns at a contended key, next to the real code of the previous release. It needs the git history.
import { latestRelease } from "../../compat/builds/builds.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { serve } from "./kit.ts";
import { contend } from "./turns-kit.ts";

const release = await latestRelease();

scenario("sessions take turns with the updates of members of both releases", async (nodes) => {
  const networks = [
    await nodes.start("ada", { create: release.createNode }),
    await nodes.start("bob"),
    await nodes.start("cyd"),
  ];
  const groups = networks.map(({ collections }) => collections.join("shop", { expect: 3 }));
  await Promise.all(groups.map((group) => group.when.online()));
  await contend(
    nodes,
    groups,
    groups.slice(1).map((group) => serve(group)),
  );
});
