import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { peer } from "../../../test/support/groups/kit.ts";
import { LIMITS } from "../../env/index.ts";
import type { Support } from "../log/version-agreement.ts";
import { MemberVersions } from "./member-versions.ts";

const support = (format: number, version: number): Support => ({ format, version, commands: ["add"] });

/** The clock begins at 0 ms. A level is settled after one second without a peer that lacks it. */
function bench() {
  const clock = { ms: 0 };
  return { clock, versions: new MemberVersions(() => clock.ms * 1_000, 1_000) };
}

describe("the known versions of peers", () => {
  it("the time before this process started is unknown, so it counts as unsupported", () => {
    const { clock, versions } = bench();
    clock.ms = 100;
    equal(versions.settlesInMs("version", 1), 900);
    clock.ms = 5_000;
    equal(versions.settlesInMs("version", 1), 0);
  });

  it("a version starts to settle when the last peer without it upgrades or leaves, and an up-to-date newcomer changes nothing", () => {
    const { clock, versions } = bench();
    versions.record(peer("ada"), support(1, 1));
    versions.record(peer("bob"), support(2, 1));
    clock.ms = 100;
    versions.record(peer("ada"), support(2, 2));
    clock.ms = 200;
    versions.onGone(peer("bob"));
    clock.ms = 300;
    versions.record(peer("cyd"), support(2, 2));
    deepEqual([versions.settlesInMs("format", 2), versions.settlesInMs("version", 2)], [800, 900]);
    deepEqual(versions.lastOf(peer("bob")), support(2, 1), "known although it is gone");
  });

  it("a peer that was never seen counts as down after a while", () => {
    const { clock, versions } = bench();
    equal(versions.hasChecked, false);
    clock.ms = 3_000;
    equal(versions.hasChecked, true);
  });

  it("is bounded, whatever peers report", () => {
    const { clock, versions } = bench();
    for (let i = 0; i <= LIMITS.memberConnectionsMax; i++) versions.record(peer(`peer ${i}`), support(1, 1));
    equal(versions.lastOf(peer("peer 0")), undefined);
    deepEqual(versions.lastOf(peer("peer 1")), support(1, 1));
    clock.ms = 500;
    versions.onGone(peer("peer 1"));
    equal(versions.settlesInMs("version", 2), 1_000);
    for (let i = 0; i < 1_000; i++) versions.record(peer("eve"), support(1, 1_000 + i));
    equal(versions.settlesInMs("version", 2), 500, "the oldest level is forgotten");
  });
});
