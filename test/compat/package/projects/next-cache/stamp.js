import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { unstable_cache } from "next/cache";

/** Returns a new text whenever the cache misses. The id `held` waits until the test creates a file. */
export const stamp = unstable_cache(
  async (id) => {
    console.log(`computing ${id}`);
    while (id === "held" && !existsSync("released")) await sleep(50);
    return `stamp-${randomUUID()}${id === "large" ? "x".repeat(2 ** 20) : ""}`;
  },
  [],
  { tags: ["prices"] },
);
