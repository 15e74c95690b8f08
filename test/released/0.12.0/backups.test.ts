import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { run } from "../../features/operate/series-kit.ts";
import { withFolder, withNode } from "../0.7.0/folders.ts";
import { recording, withoutAdditions } from "../recordings.ts";
import { contentOf, openMarket } from "./market.ts";
import type { RecordedBackups } from "./record.ts";

const { content, ...folders } = recording<RecordedBackups>("0.12.0", "backups");

for (const [kind, files] of Object.entries(folders)) {
  test(`a backup of 0.12.0 is restored with its entries, jobs, state and rows: ${kind}`, () =>
    withFolder({}, async (dataDir) => {
      const { exitCode, text } = await withFolder(files, (folder) =>
        run(["restore", "--all", folder, "--yes", "shop", "--data-dir", dataDir]),
      );
      equal(exitCode, 0, text);
      const restored = await withNode(dataDir, (network) => contentOf(openMarket(network)));
      deepEqual(withoutAdditions(restored, content), content);
    }));
}
