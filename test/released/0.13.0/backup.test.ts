import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { run } from "../../features/operate/series-kit.ts";
import { withFolder, withNode } from "../0.7.0/folders.ts";
import { recording, withoutAdditions } from "../recordings.ts";
import { contentOf, openBakery } from "./bakery.ts";
import type { RecordedBackup } from "./record.ts";

const { content, files } = recording<RecordedBackup>("0.13.0", "backup");

test("a backup of 0.13.0 is restored with its entries, jobs, states and rows", () =>
  withFolder({}, async (dataDir) => {
    const { exitCode, text } = await withFolder(files, (folder) =>
      run(["restore", "--all", folder, "--yes", "shop", "--data-dir", dataDir]),
    );
    equal(exitCode, 0, text);
    const restored = await withNode(dataDir, (network) => contentOf(openBakery(network)));
    deepEqual(withoutAdditions(restored, content), content);
  }));
