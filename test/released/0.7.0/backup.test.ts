import { equal } from "node:assert/strict";
import { test } from "node:test";
import { mosaik } from "../../features/cli/mosaik.ts";
import type { Files } from "../0.5.0/replay.ts";
import { recording } from "../recordings.ts";
import { withFolder, withNode } from "./folders.ts";
import { checkShop, openShop } from "./shop.ts";

test("a backup folder of 0.7.0 is restored, with one job for each message", () =>
  withFolder({}, async (dataDir) => {
    const { exitCode, stderr } = await withFolder(recording<Files>("0.7.0", "backup"), (backup) =>
      mosaik(["restore", "--all", backup, "--yes", "shop", "--data-dir", dataDir]),
    );
    equal(exitCode, 0, stderr);
    await withNode(dataDir, (network) => checkShop(openShop(network)));
  }));
