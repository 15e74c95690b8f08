// The model of `model.test.ts`, in a group in which one member runs the real code of a release. It needs the git history.
import { CURRENT, latestRelease, releaseOf } from "../../../compat/builds/builds.ts";
import { testModel } from "./suite.ts";

// Next to 0.3.0, the group stays at version 2 of collections.
for (const [name, release] of Object.entries({
  "the latest release": latestRelease,
  "0.3.0": () => releaseOf("0.3.0"),
})) {
  testModel(`under a leader of ${name}`, async () => ({ follower: CURRENT, leader: await release() }), 5);
  testModel(`on a follower of ${name}`, async () => ({ follower: await release(), leader: CURRENT }), 5);
}
