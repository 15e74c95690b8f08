// A ticker prints the prices whenever they change. It joins no group, and follows whichever matcher produces the stream.
import { Network } from "mosaik";
import { Prices } from "./definitions.ts";

const network = await Network.fromEnv("exchange", { nodeName: "ticker" });
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => void network.close());

let shown = "";
for await (const { bid, ask, last } of network.streams.consume(Prices)) {
  const line = `bid ${bid ?? "-"}, ask ${ask ?? "-"}, last ${last ?? "-"}`;
  if (line !== shown) console.log(line);
  shown = line;
}
