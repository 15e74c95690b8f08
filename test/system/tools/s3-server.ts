import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { condaProgram, type Program } from "../../../bench/installed.ts";
import { freePortRange } from "../../support/children.ts";
import { Child } from "../../support/launcher.ts";

const KEY_ID = "test-key";
const SECRET = "test/secret+key";
const START_LIMIT_MS = 60_000;

/** Requires 1.70 or newer. Debian's rclone has no `serve s3`. */
export function findRclone(): Program {
  return condaProgram("rclone", /rclone v(1\.(?:[7-9]\d|\d{3})\S*)/);
}

/** `rclone serve s3` on loopback, with one bucket named `bucket`. It verifies signatures. */
export class S3Server {
  /** Has each object as a file. */
  readonly bucketFolder: string;
  readonly #root: string;
  readonly #program = findRclone();
  #port: number | undefined;
  #child: Child | undefined;

  constructor(root: string) {
    this.#root = root;
    this.bucketFolder = join(root, "buckets", "bucket");
    mkdirSync(this.bucketFolder, { recursive: true });
  }

  get env(): NodeJS.ProcessEnv {
    return {
      MOSAIK_S3_ENDPOINT_URL: `http://127.0.0.1:${this.#port}`,
      MOSAIK_S3_ACCESS_KEY_ID: KEY_ID,
      MOSAIK_S3_SECRET_ACCESS_KEY: SECRET,
    };
  }

  /** A restart uses the same port. */
  async start(): Promise<void> {
    this.#port ??= await freePortRange(1);
    const args = ["serve", "s3", "buckets", `--addr=127.0.0.1:${this.#port}`, `--auth-key=${KEY_ID},${SECRET}`];
    const file = join(this.#root, "rclone.log");
    this.#child = new Child("rclone", this.#program.path, args, {
      cwd: this.#root,
      env: { PATH: process.env["PATH"], HOME: this.#root },
      output: { file },
    });
    for (const deadline = Date.now() + START_LIMIT_MS; this.#child.isAlive && Date.now() < deadline; await sleep(50)) {
      const socket = connect(this.#port, "127.0.0.1");
      const isListening = await once(socket, "connect").catch(() => false);
      socket.destroy();
      if (isListening) return;
    }
    throw new Error(`rclone did not start: see ${file}`);
  }

  async kill(): Promise<void> {
    await this.#child?.kill();
  }
}
