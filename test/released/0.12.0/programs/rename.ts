// Written against version 0.12.0. The next version must compile and run it unchanged, or give an upgrade step.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Codec, defineClassMachine, Network } from "mosaik";

const decimal: Codec<number> = {
  name: "decimal",
  encode: (amount) => new TextEncoder().encode(String(amount)),
  decode: (bytes) => Number(new TextDecoder().decode(bytes)),
};
const create = () => {
  let balance = 0;
  return { apply: (amount: number) => (balance += amount), query: () => balance };
};
const Account = defineClassMachine("account", create, { commands: "unnamed" });
const Wallet = defineClassMachine("wallet", create, {
  commands: "unnamed",
  previousNames: ["account"],
  codec: decimal,
  previousCodecs: ["default"],
});

const dataDir = mkdtempSync(join(tmpdir(), "bank-"));
for (const machine of [Account, Wallet]) {
  const network = await Network.create("bank", { listen: "127.0.0.1:0", dataDir, logger: false });
  console.log((await network.groups.join("savings", { expect: 1, machine }).execute(21)).result);
  await network.close();
}
rmSync(dataDir, { recursive: true });
