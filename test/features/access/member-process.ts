// A node with real tickets, in a separate process. Its parent sends the options, and gets its state twenty times a second.
import { once } from "node:events";
import { defineStream, Network, type TicketValidator } from "../../../src/index.ts";
import {
  certificateTicket,
  certificateValidator,
  jwtTicket,
  jwtValidator,
  kubernetesTicket,
} from "../../../src/tickets/index.ts";
import { countersOf } from "./kit.ts";
import { redirectFolders, redirectNetwork } from "./redirects.ts";

export interface MemberOptions {
  /** A URL that gives a token for the peer id after it, the files of a certificate, or the pod's account. */
  readonly ticket: { readonly url: string } | Parameters<typeof certificateTicket>[0] | "kubernetes";
  readonly rule: Parameters<typeof jwtValidator>[0] | Parameters<typeof certificateValidator>[0];
  readonly bootstrap?: string;
  /** A producer sends a number every 10 ms. */
  readonly stream?: "produce" | "consume";
  readonly folders?: Readonly<Record<string, string>>;
  readonly env?: Readonly<Record<string, string>>;
}

export interface MemberState {
  readonly id: string;
  readonly address: string;
  readonly peers: readonly string[];
  readonly problems: readonly string[];
  /** The tickets that its validator has accepted, each with its description and its bytes as text. */
  readonly accepted: readonly { readonly by: string; readonly data: string }[];
  readonly linksDown: number;
  readonly received: number;
  /** Values that did not follow the one before. */
  readonly gaps: number;
}

process.on("disconnect", () => process.exit(0));
process.send?.("started");
const [options] = (await once(process, "message")) as [MemberOptions];
Object.assign(process.env, { KUBERNETES_SERVICE_HOST: "" }, options.env);
redirectFolders(options.folders ?? {});
redirectNetwork({});

const accepted: MemberState["accepted"][number][] = [];
const counts = { received: 0, gaps: 0 };
const network = await Network.create("issuers", {
  ...{ listen: "127.0.0.1:0", bootstrap: options.bootstrap, logger: false },
  tickets: sourceOf(options),
  require: {
    ticket: recording("roots" in options.rule ? certificateValidator(options.rule) : jwtValidator(options.rule)),
  },
});
const Numbers = defineStream<number>("numbers");
if (options.stream === "produce") void produce();
if (options.stream === "consume") void consume();
process.on("message", () => void network.update({}));
setInterval(() => process.send?.(stateNow(), () => {}), 50);

function sourceOf({ ticket }: MemberOptions): ReturnType<typeof kubernetesTicket> {
  if (ticket === "kubernetes") return kubernetesTicket();
  if ("certificate" in ticket) return certificateTicket(ticket);
  return async (self) => jwtTicket(await (await fetch(`${ticket.url}${self}`)).text());
}

/** A node asks for a description of each ticket that it accepts. */
function recording(validator: TicketValidator): TicketValidator {
  return {
    ...validator,
    describe(ticket) {
      const by = `${validator.describe?.(ticket)}`;
      accepted.push({ by, data: Buffer.from(ticket.data).toString("latin1") });
      return by;
    },
  };
}

async function produce(): Promise<void> {
  const producer = network.streams.produce(Numbers, { lagging: "wait" });
  await producer.when.online();
  for (let number = 1; ; number++) {
    await producer.send(number);
    await network.clock.sleep(10);
  }
}

async function consume(): Promise<void> {
  for await (const { value } of network.streams.consume(Numbers).messages()) {
    if (value !== ++counts.received) counts.gaps++;
  }
}

function stateNow(): MemberState {
  const { addresses, problems } = network.status();
  return {
    ...{ id: network.peerId, address: `${addresses[0]}`, accepted, ...counts },
    peers: network.discovery.peers().map(({ id }) => id),
    problems: problems.map(({ message }) => message),
    linksDown: countersOf(network).linksDown,
  };
}
