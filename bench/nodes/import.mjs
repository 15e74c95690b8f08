import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { builtUrl } from "./measure.mjs";

const SAMPLES = 5;

export class Importer {
  /** Measures `import "mosaik"` alone. */
  importMs() {
    return processorMs("");
  }

  /** Measures the import and a first network together. */
  createMs() {
    return processorMs('await Network.create("bench", { listen: "127.0.0.1:0", logger: false });');
  }
}

/** The lowest CPU time of several processes, because other load on the host inflates it. */
async function processorMs(then) {
  const program = `
    const before = process.cpuUsage();
    const { Network } = await import(${JSON.stringify(builtUrl("index.js"))});
    ${then}
    const { user, system } = process.cpuUsage(before);
    console.log((user + system) / 1000);
    process.exit();`;
  const times = [];
  for (let sample = 0; sample < SAMPLES; sample++) {
    const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program]);
    times.push(Number(stdout));
  }
  return Math.min(...times);
}
