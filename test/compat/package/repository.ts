import { cpSync, existsSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../support/root.ts";
import { run } from "./run.ts";

const AUTHOR = ["-c", "user.name=mosaik", "-c", "user.email=mosaik@localhost", "-c", "commit.gpgsign=false"];

/** Commits the files of this checkout, with its changes, to a new repository. @returns its folder */
export async function createRepository(folder: string): Promise<string> {
  const repository = join(folder, "repository");
  const { stdout } = await run(ROOT, "git", ["ls-files", "-z", "--cached", "--others", "--exclude-standard"]);
  // A deleted file is listed until its removal is committed.
  const files = stdout.split("\0").filter((file) => file !== "" && existsSync(join(ROOT, file)));
  for (const file of files) cpSync(join(ROOT, file), join(repository, file));
  await run(repository, "git", ["init", "-q"]);
  await run(repository, "git", ["add", "--all"]);
  await run(repository, "git", [...AUTHOR, "commit", "-q", "-m", "The checkout"]);
  return repository;
}
