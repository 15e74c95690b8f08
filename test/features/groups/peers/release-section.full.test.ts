// The section of a hello that names the release, next to the last release without it. It needs the git history.
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { VERSION } from "../../../../src/env/index.ts";
import * as wire from "../../../../src/wire/index.ts";
import { Bench, text } from "../../../../src/wire/link-bench.test.ts";
import { type Build, releaseWith } from "../../../compat/builds/builds.ts";

const HANDSHAKE = 'export { acceptLink, initiateLink } from "./src/wire/index.ts";';
const released = await releaseWith<Build & typeof wire>("0.12.0", HANDSHAKE);

for (const [dialer, acceptor] of [
  [wire, released],
  [released, wire],
] as const) {
  test(`0.12.0 ${dialer === wire ? "accepts" : "dials"} a node that names its release, and names none`, async () => {
    const bench = new Bench();
    const both = Promise.all([
      dialer.initiateLink(bench.ada, bench.options({})),
      acceptor.acceptLink(bench.bob, bench.options({})),
    ]);
    await bench.world.advance();
    const sections = (await both).map(({ remoteSections }) => [...remoteSections]);
    deepEqual(dialer === wire ? sections : sections.toReversed(), [[], [[0, text(VERSION)]]]);
  });
}
