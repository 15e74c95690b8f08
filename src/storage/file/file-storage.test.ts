import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { closingStores } from "../../../test/support/other-systems.ts";
import { realEnv } from "../../env/index.ts";
import { STORAGE_CONFORMANCE } from "../conformance.ts";
import { fileStorageFactory } from "./data-directory.ts";
import { DiskThreads } from "./disk-threads.ts";
import { onNodePool, realFileSystem } from "./real-file-system.ts";

const threads = new DiskThreads(realEnv(), onNodePool);
after(() => threads.close());

for (const { name, run } of STORAGE_CONFORMANCE) {
  test(`files: ${name}`, async () => {
    const directory = mkdtempSync(join(tmpdir(), "mosaik-store-"));
    try {
      await closingStores(fileStorageFactory(realEnv(), realFileSystem(threads.run), directory), run);
    } finally {
      rmSync(directory, { recursive: true, force: true });
    }
  });
}
