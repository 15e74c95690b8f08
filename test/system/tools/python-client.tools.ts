// Checks and installs clients/python, and runs its tests, which start their own servers.
import { equal, ok } from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { Children, endOf } from "../../support/children.ts";
import { program } from "../../support/program.ts";
import { ROOT } from "../../support/root.ts";
import { tool } from "./programs.ts";

const PACKAGE = join(ROOT, "clients/python");

// Most of the time goes into waiting for leases to expire, so the parts run concurrently.
describe("the Python client", { concurrency: true, timeout: 180_000 }, () => {
  const { path, env: base } = tool("ruff and mypy");
  const installed = mkdtempSync(join(tmpdir(), "mosaik-python-"));
  const server = program("src/cli/index.ts");
  const SERVER_COMMAND = JSON.stringify([process.execPath, ...server.options, server.path]);
  const till = program("test/system/tools/clients/till-server.ts");
  const TILL_COMMAND = JSON.stringify([process.execPath, ...till.options, till.path]);
  const children = new Children();

  async function run(args: readonly string[], cwd = PACKAGE, more: NodeJS.ProcessEnv = {}): Promise<void> {
    const child = children.add(spawn(path, ["-m", ...args], { cwd, env: { ...base, ...more } }));
    const { exitCode, stdout, stderr } = await endOf(child);
    equal(exitCode, 0, stdout + stderr);
  }

  before(async () => {
    await run(["pip", "install", "--no-build-isolation", "--no-index", "--target", installed, "."]);
    ok(existsSync(join(installed, "mosaik/py.typed")));
  });
  after(async () => {
    await children.killAll();
    rmSync(installed, { recursive: true });
  });

  it("passes ruff", async () => {
    const paths = ["--config", "pyproject.toml", ".", join(ROOT, "examples/serve")];
    await run(["ruff", "check", ...paths]);
    await run(["ruff", "format", "--diff", ...paths]);
  });

  it("passes mypy --strict", () => run(["mypy"]));

  for (const file of readdirSync(join(PACKAGE, "tests")).filter((name) => name.startsWith("test_")))
    it(`passes ${file}`, () =>
      run(["unittest", file], join(PACKAGE, "tests"), { PYTHONPATH: installed, SERVER_COMMAND, TILL_COMMAND }));
});
