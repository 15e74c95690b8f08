// Hidden groups with the real nodes and the real command of 0.9.0, which shows none. It needs the git history.
import { type Build, releaseWith } from "../../compat/builds/builds.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { assertHidden, assertShown, type CommandCode, OTHER_SECRET, startService } from "./hidden-groups-kit.ts";

const release = await releaseWith<Build & CommandCode>(
  "0.9.0",
  'export { clusterStatusOf, InspectionClient, Surveyor } from "./src/inspection/index.ts";',
);
const OLD = { create: release.createNode };

scenario("a command of 0.9.0 sees no more than before, whatever it presents", async (nodes) => {
  const { operator } = await startService(nodes);
  for (const changes of [{}, { ticket: undefined }, { tags: [] }]) await assertHidden(await operator(changes, release));
});

scenario("nodes of 0.9.0 answer today's command, and hide the group", async (nodes) => {
  const { operator } = await startService(nodes, () => OLD);
  for (const changes of [{}, { groupSecrets: [OTHER_SECRET] }]) await assertHidden(await operator(changes));
});

for (const old of ["ada", "bob"]) {
  scenario(
    `one upgraded node shows the group, next to a ${old === "ada" ? "leader" : "follower"} of 0.9.0`,
    async (nodes) => {
      const { operator } = await startService(nodes, (name) => (name === old ? OLD : {}));
      await assertShown(await operator());
      await assertHidden(await operator({ groupSecrets: [OTHER_SECRET] }));
      await assertHidden(await operator({ ticket: undefined }));
    },
  );
}
