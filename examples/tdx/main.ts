// A producer that sends patient records only to consumers that run a known image in an Intel TDX guest. See README.md in this folder.
//
//   main.ts produce MEASUREMENTS_FILE COLLATERAL_URL      runs anywhere
//   main.ts consume                                       runs in the image that build.ts makes
import { readFileSync } from "node:fs";
import { defineStream, Network } from "mosaik";
import { ownMeasurements, tdxTicket, tdxValidator } from "mosaik/tdx";

const Records = defineStream<{ patient: string; pulse: number }>("records");
const BATCH = 10;

const [role, measurementsFile, collateral] = process.argv.slice(2);
if (role === "consume") await consume();
else if (role === "produce" && measurementsFile && collateral) await produce(measurementsFile, collateral);
else {
  console.error("usage: main.ts produce MEASUREMENTS_FILE COLLATERAL_URL | main.ts consume");
  process.exitCode = 2;
}

async function produce(measurementsFile: string, collateral: string): Promise<void> {
  const { accept } = JSON.parse(readFileSync(measurementsFile, "utf8"));
  // `rtMr0` covers the host's virtual hardware. RTMR0 is its value on a host that you trust, or "any" to trust every host.
  const ticket = tdxValidator({ accept: { ...accept, rtMr0: process.env["RTMR0"] }, collateral });
  const network = await Network.fromEnv("clinic");
  const records = network.streams.produce(Records, { require: { ticket }, lagging: "wait" });
  let sent = 0;
  setInterval(() => {
    const peers = network.discovery.peers().filter(({ id }) => id !== network.peerId);
    console.log(`peers: ${peers.length}, admitted consumers: ${records.consumers.length}, records sent: ${sent}`);
  }, 5_000);
  for (; ; sent++) {
    await records.when.subscribed();
    await records.send({ patient: `patient-${sent}`, pulse: 60 + (sent % 40) });
    await network.clock.sleep(100);
  }
}

async function consume(): Promise<void> {
  const isGuest = (await ownMeasurements()) !== undefined;
  if (!isGuest) console.log("no TDX here, so this consumer has no ticket and the producer will reject it");
  // Without a `dataDir`, the node's key exists only in the guest's encrypted memory.
  const network = await Network.fromEnv("clinic", isGuest ? { tickets: tdxTicket() } : {});
  let [count, sum] = [0, 0];
  for await (const { pulse } of network.streams.consume(Records)) {
    sum += pulse;
    // The host can read the console, so print only what it may know.
    if (++count % BATCH === 0) console.log(`mean pulse of ${count} patients: ${(sum / count).toFixed(1)}`);
  }
}
