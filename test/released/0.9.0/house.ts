// The application whose stores, histories and backups were recorded: a state machine with a wall clock, whose commands emit jobs.
import { defineMachine, defineQueue, deliverJobs, emit, type Network, type OpenOptions } from "../../../src/index.ts";

const Mails = defineQueue<string>("mails");

/** @param news - turns the recorded build into one that emits other values */
export function auctionsMachine(news = "sold") {
  return defineMachine("auctions", {
    clock: "wall",
    emits: [Mails],
    state: () => ({ closedAtMs: [] as number[] }),
    commands: {
      close(state, { lot, bidders }: { lot: string; bidders: number }, context) {
        state.closedAtMs.push(Date.now());
        // The jobs are due whatever the clock shows.
        for (let bidder = 0; bidder < bidders; bidder++)
          emit(context, Mails, `${lot} ${news}, to ${bidder}`, { at: 0, key: "all" });
      },
    },
    queries: { closedAtMs: (state) => state.closedAtMs },
  });
}

type House = ReturnType<typeof openHouse>;
type HouseOptions = Pick<OpenOptions, "tuning" | "from">;

export function openHouse(network: Network, { tuning, from }: HouseOptions = {}, machine = auctionsMachine()) {
  const auctions = network.groups.join("auctions", { expect: 1, machine, tuning, from });
  const jobs = network.collections.join("jobs", { expect: 1, tuning });
  return { auctions, jobs, mails: jobs.collection(Mails) };
}

/** Delivers until the queue has so many jobs. */
export async function deliver({ auctions, jobs, mails }: House, count: number): Promise<void> {
  const delivery = deliverJobs(auctions, jobs, Mails);
  await jobs.when.matches(() => mails.counts.waiting === count);
  await delivery.close();
}

/** Runs the jobs of all messages, and returns each with its idempotency key. */
export async function sendMails({ auctions, jobs, mails }: House): Promise<object[]> {
  await auctions.execute({ close: { lot: "last", bidders: 1 } });
  const delivery = deliverJobs(auctions, jobs, Mails);
  const sent: object[] = [];
  await new Promise<void>((resolve) => {
    mails.work(({ value, idempotencyKey }) => {
      if (value.startsWith("last")) resolve();
      else sent.push({ value, idempotencyKey });
    });
  });
  await delivery.close();
  return sent;
}
