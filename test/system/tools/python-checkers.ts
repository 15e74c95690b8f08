import { spawnSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { MissingPeer } from "../../../bench/harness.ts";
import type { Program } from "../../../bench/installed.ts";
import { ROOT } from "../../support/root.ts";

const PACKAGES = ["ruff==0.17.8", "mypy==2.5.0", "flit_core==4.2.0", "fastapi==0.170.1", "uvicorn==0.58.0"];

/** Returns a virtual environment's Python with the tools that check, build and test clients/python. @throws MissingPeer */
export function withCheckers(python: Program): Program {
  return withPackages(python, PACKAGES);
}

/** Returns the Python of a virtual environment that has these packages. @throws MissingPeer */
export function withPackages(python: Program, packages: readonly string[]): Program {
  const folder = join(
    ROOT,
    "node_modules/.cache/mosaik-python",
    [python.version, ...packages].join("-").replaceAll("=", ""),
  );
  const [path, mark] = [join(folder, "bin/python"), join(folder, "installed")];
  const isDone = (command: string, ...args: string[]) =>
    spawnSync(command, args, { stdio: ["ignore", 2, 2] }).status === 0;
  if (!existsSync(mark)) {
    if (!isDone(python.path, "-m", "venv", folder) || !isDone(path, "-m", "pip", "install", "--quiet", ...packages))
      throw new MissingPeer(`${packages.join(", ")} cannot be installed with venv and pip`);
    writeFileSync(mark, "");
  }
  return { path, version: packages.join(" "), env: python.env };
}
