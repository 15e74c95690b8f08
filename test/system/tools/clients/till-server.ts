// A gateway with a state machine, for the tests of the Python client. It prints its port once it serves.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { gateway } from "../../../../src/gateway/index.ts";
import { defineMachine, Network, Rejection } from "../../../../src/index.ts";

const machine = defineMachine("till", {
  idempotency: { keepMs: 3_600_000 },
  state: () => ({ cents: 0 }),
  commands: {
    pay(till, cents: number) {
      if (cents < 0) throw new Rejection("negative", { cents });
      till.cents += cents;
      return till.cents;
    },
    reset(till) {
      till.cents = 0;
    },
    crash() {
      throw new Error("a bug");
    },
  },
  queries: {
    cents: (till) => till.cents,
    echo: (_, value: object) => value,
    secret: (): never => {
      throw new Rejection("hidden", 7);
    },
  },
});

const network = await Network.create("shop", { listen: "127.0.0.1:0", expect: 1, logger: false });
const [group, till] = [network.collections.join("shop"), network.groups.join("till", { machine })];
await Promise.all([group.when.online(), till.when.online()]);
const token = process.env["MOSAIK_HTTP_TOKEN"] ?? "";
const server = createServer(gateway({ group, collections: [], machines: [till], token })).listen(0, "127.0.0.1");
await once(server, "listening");
console.log((server.address() as AddressInfo).port);
