// Checks the Go source of the benchmarks with gofmt and go vet. Contributors do not need Go, so without it this only prints a notice.
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { ROOT } from "./ensure-dependencies.mjs";

const FOLDER = "bench/etcd-go";
const options = { cwd: join(ROOT, FOLDER), encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] };

// This fails without Go, and with a version that is too old for the module.
if (spawnSync("go", ["list", "-m"], options).status !== 0) {
  console.error(`${FOLDER} was not checked, because that needs the version of Go in its go.mod`);
  process.exit(0);
}
const format = spawnSync("gofmt", ["-d", "."], options);
if (format.status !== 0 || format.stdout !== "") {
  console.error(`${format.error?.message ?? format.stdout}\nrun \`gofmt -w ${FOLDER}\``);
  process.exit(1);
}
process.exit(spawnSync("go", ["vet", "."], options).status ?? 1);
