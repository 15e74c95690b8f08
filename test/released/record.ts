// node --import tsx test/released/record.ts VERSION
//
// Copies this folder into the source of a release and runs `VERSION/record.ts` there, so that every import of src/ gets the released code. Only
// missing recordings are added, because a recording must never change. See README.md.
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { withSource } from "../compat/builds/releases.ts";

const version = process.argv[2] ?? "";
await withSource(version, async (source) => {
  const copy = join(source, "test", "released");
  const output = join(source, "recorded");
  cpSync(import.meta.dirname, copy, { recursive: true });
  mkdirSync(output);
  const recorder = join(copy, version, "record.ts");
  execFileSync(process.execPath, ["--import", "tsx", recorder, output], { cwd: source, stdio: "inherit" });
  // Releases up to 0.3.0 have the house rules in another folder.
  const house = join(source, "test", existsSync(join(source, "test", "lint")) ? "lint/house" : "house");
  cpSync(join(house, "public-types.txt"), join(output, "public-types.txt"));
  for (const name of readdirSync(output)) {
    const target = join(import.meta.dirname, version, name);
    console.log(`${name}: ${existsSync(target) ? "exists, left unchanged" : "recorded"}`);
    cpSync(join(output, name), target, { force: false });
  }
});
