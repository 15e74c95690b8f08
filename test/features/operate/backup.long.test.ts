// `mosaik backup` of a running service.
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  createReadStream,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { defineMachine, Network } from "../../../src/index.ts";
import { program } from "../../support/program.ts";
import { mosaik } from "../cli/mosaik.ts";
import { type Service, Services } from "./services.ts";

const Texts = defineMachine("texts", {
  state: () => ({ texts: [] as string[] }),
  commands: { add: (state, text: string) => state.texts.push(text) },
  queries: { all: (state) => state.texts },
});

describe("mosaik backup", () => {
  const services = new Services();
  let ada: Service;
  before(async () => {
    ada = await services.start("ada");
    await ada.call("ready");
    await ada.call("add", "first");
    await ada.call("add", "x".repeat(300_000));
  });
  after(() => services.end());

  const backup = (args: readonly string[]) => mosaik(["backup", ...args, "--data-dir", ada.dataDir]);

  it("writes a file that a new group can begin with, also through a symbolic link", async () => {
    const path = join(services.folder, "orders.backup");
    const link = join(services.folder, "latest");
    symlinkSync("orders.backup", link);
    const { exitCode, stdout, stderr } = await backup(["orders", link, "--json"]);
    equal(stderr, "");
    equal(exitCode, 0);
    deepEqual(JSON.parse(stdout), {
      version: 1,
      group: "orders",
      position: 2,
      bytes: statSync(path).size,
      file: link,
    });
    equal(statSync(path).mode & 0o777, 0o600);
    ok(!existsSync(`${path}.part`));
    const network = await Network.create("restored", { listen: "127.0.0.1:0", logger: false });
    const orders = network.groups.join("orders", { expect: 1, machine: Texts, from: createReadStream(path) });
    await orders.when.online();
    deepEqual((await orders.query("all")).result, ["first", "x".repeat(300_000)]);
    await network.close();
  });

  it("writes the same bytes to a pipe, and says the position beside them", () => {
    const { options, path } = program("src/cli/index.ts");
    const words = [process.execPath, ...options, path, "backup", "orders", "--data-dir", ada.dataDir];
    const file = join(services.folder, "piped");
    execFileSync("sh", ["-c", `"$@" 2>"${file}.said" | cat >"${file}"`, "sh", ...words]);
    match(readFileSync(`${file}.said`, "utf8"), /^orders at position 2, \d+ bytes\n$/);
    equal(readFileSync(file).subarray(0, 8).toString(), "mosaikex");
  });

  it("goes through pipes of every kind, and so does a restore", () => {
    const { options, path } = program("src/cli/index.ts");
    const script = `
      m() { "\${words[@]}" "$@"; }; words=("$@"); cd "$FOLDER"; set -eo pipefail; mkdir a b c d; mkfifo fifo
      m backup orders - | m restore orders - --data-dir a
      m backup orders fifo & m restore orders fifo --data-dir b; wait $!
      m restore orders <(m backup orders /dev/stdout) --data-dir c
      head -c 200000 a/restore/orders | m restore orders /dev/stdin --data-dir d || echo "exit $?"`;
    const folder = join(services.folder, "pipes");
    mkdirSync(folder);
    const env = { ...process.env, FOLDER: folder, MOSAIK_DATA_DIR: ada.dataDir };
    const words = [process.execPath, ...options, path];
    const printed = execFileSync("bash", ["-c", script, "bash", ...words], { env, stdio: "pipe", encoding: "utf8" });
    const { size } = statSync(join(folder, "a/restore/orders"));
    ok(size > 300_000);
    for (const name of ["b", "c"]) equal(statSync(join(folder, name, "restore/orders")).size, size);
    match(printed, /exit 1\n$/);
    deepEqual([readdirSync(folder), readdirSync(join(folder, "d"))], [["a", "b", "c", "d", "fifo"], []]);
  });

  it("leaves no file behind if the disk takes no more", () => {
    const { options, path } = program("src/cli/index.ts");
    const folder = join(services.folder, "full");
    mkdirSync(folder);
    writeFileSync(join(folder, "orders.backup"), "the backup of yesterday");
    const words = [process.execPath, ...options, path, "backup", "orders", "--data-dir", ada.dataDir];
    for (const name of ["orders.backup", "new.backup"]) {
      // The limit of a file's size has the same effect as a disk that fills: a part is written, and the rest refused.
      const run = () =>
        execFileSync("sh", ["-c", 'ulimit -f 64; exec "$@"', "sh", ...words, join(folder, name)], { stdio: "pipe" });
      let failure: { status?: number; stderr?: Buffer } = {};
      try {
        run();
      } catch (error) {
        failure = error as typeof failure;
      }
      equal(failure.status, 1);
      match(String(failure.stderr), /^mosaik: cannot write the file: /);
    }
    deepEqual(readdirSync(folder), ["orders.backup"]);
    equal(readFileSync(join(folder, "orders.backup"), "utf8"), "the backup of yesterday");
  });

  it("refuses a group that the node has not joined, and writes nothing", async () => {
    const path = join(services.folder, "none.backup");
    const { exitCode, stderr } = await backup(["jobs", path]);
    equal(exitCode, 1);
    equal(stderr, "mosaik: this node is not a member of group `jobs`: it has joined `orders`\n");
    ok(!existsSync(path) && !existsSync(`${path}.part`));
  });

  it("does not replace what is not a regular file", async () => {
    const { exitCode, stderr } = await backup(["orders", "/dev/null"]);
    equal(exitCode, 2);
    match(stderr, /not a regular file/);
    ok(statSync("/dev/null").isCharacterDevice());
  });

  it("reports immediately why no node can be reached", async () => {
    const other = join(services.folder, "other");
    mkdirSync(other);
    const rows: readonly (readonly [args: readonly string[], exitCode: number, said: RegExp])[] = [
      [[], 2, /--data-dir DIR.*To use the network, pass `--at HOST:PORT`/],
      [["--data-dir", join(services.folder, "none")], 3, /directory .* does not exist/],
      [["--data-dir", other], 3, /is not a node's data directory/],
    ];
    for (const [args, expected, said] of rows) {
      const { exitCode, stderr } = await mosaik(["backup", "orders", "file", ...args]);
      match(stderr, said);
      equal(exitCode, expected);
    }
    const bob = await services.start("bob");
    await bob.kill();
    const { exitCode, stderr } = await mosaik(["backup", "orders", "file"], { MOSAIK_DATA_DIR: bob.dataDir });
    match(stderr, /no node is running in/);
    equal(exitCode, 3);
  });
});
