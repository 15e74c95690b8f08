// Follows docs/guides/several-programs.md with the pack, and keeps trading through restarts, kills, outages and a restore.
import { deepEqual, equal, ok } from "node:assert/strict";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { endOf, freePortRange, spawnNode } from "../../support/children.ts";
import { ROOT } from "../../support/root.ts";
import { ExchangeProcesses, GATEWAYS, MATCHERS, NODES, SETTLEMENT } from "./exchange-processes.ts";
import { balancesAfter, Traders } from "./exchange-traders.ts";
import { installWithNpm } from "./project.ts";
import { until } from "./recipe-processes.ts";
import { run } from "./run.ts";
import type { Trial } from "./trial.ts";

const FIRST_FILL = { bid: "bob/1", ask: "ada/1", price: 100, quantity: 3 };
/** It is too low to be filled. */
const LOW_BID = { side: "bid", price: 1, quantity: 1 };

interface Status {
  readonly verdict: string;
  readonly problems: readonly { readonly code: string; readonly message: string }[];
  readonly groups: readonly { readonly name: string; readonly leader: string }[];
}

export const EXCHANGE: Trial = {
  name: "exchange",
  needsAllCores: true,
  async run({ folder, pack }) {
    const project = join(folder, "exchange");
    cpSync(join(ROOT, "examples/exchange"), project, { recursive: true, filter: (path) => basename(path) !== "data" });
    writeFileSync(join(project, "package.json"), "{}");
    await installWithNpm(project, pack);

    const port = await freePortRange(GATEWAYS.length + NODES.length);
    using exchange = new ExchangeProcesses(project, port, port + GATEWAYS.length);
    const traders = new Traders(port);
    try {
      for (const step of [runFirstTrade, restartEachNode, killEachRole, killEachGroup, restoreFleet]) {
        await step(exchange, traders);
        await checkLedger(exchange, traders);
        await untilStatus(exchange, ({ verdict, problems }) => verdict === "well" && problems.length === 0);
        const { acknowledged } = traders;
        console.log(`${step.name}: ${acknowledged.length} orders and ${acknowledged.flat().length} fills so far`);
      }
      await exchange.interrupt();
    } catch (error) {
      const notable = exchange.lines.filter((line) => !/\| (bid|\S+ bought) /.test(line));
      throw new Error(`${notable.join("\n")}\n${(error as Error).stack}`);
    }
  },
};

async function runFirstTrade(exchange: ExchangeProcesses, traders: Traders): Promise<void> {
  await follow(exchange, "npm install");
  await exchange.start();
  const replies = [[], [FIRST_FILL], [FIRST_FILL]].map((fills) => JSON.stringify({ fills }));
  equal(await follow(exchange, "curl"), replies.join(""));
  for (const text of ["bob bought 3 at 100 from ada", "bid -, ask 100, last 100"])
    await until(async () => exchange.lines.some((line) => line.endsWith(text)));
  await follow(exchange, "mosaik status");
  deepEqual(await traders.put("bob/1", LOW_BID), { status: 409, body: '{"error":"id-in-use"}' });
  equal((await traders.put("bob/2", { ...LOW_BID, quantity: -1 })).status, 400);
}

async function restartEachNode(exchange: ExchangeProcesses, traders: Traders): Promise<void> {
  await traders.tradeDuring(async () => {
    for (const name of NODES) {
      await traders.untilMoreFills();
      await exchange.stop([name], "SIGTERM");
      await exchange.start([name]);
    }
  });
  equal(traders.failedCalls, 0, "calls failed during a rolling restart");
}

function killEachRole(exchange: ExchangeProcesses, traders: Traders): Promise<void> {
  return traders.tradeDuring(async () => {
    const { groups } = await untilStatus(exchange, ({ verdict }) => verdict === "well");
    const leaders = groups.map(({ leader }) => NODES[Number(leader.split(":")[1]) - exchange.firstNodePort] as string);
    equal(leaders.length, 2);
    for (const name of ["gateway-1", "ticker-1", ...leaders]) {
      await exchange.stop([name], "SIGKILL");
      await traders.untilMoreFills();
      await exchange.start([name]);
    }
  });
}

function killEachGroup(exchange: ExchangeProcesses, traders: Traders): Promise<void> {
  const untilOutageOf = async (group: string): Promise<void> => {
    await untilStatus(
      exchange,
      ({ verdict, problems }) => verdict === "down" && problems.some(({ code }) => code === "group-lost"),
    );
    // Without an observer, no node knows the name of a lost group, so the command has to supply it.
    const { verdict, problems } = await ask<Status>(exchange, "status", group);
    const problem = problems.find(({ message }) => message.includes(`\`${group}\``));
    ok(verdict === "down" && problem !== undefined, `${verdict}: ${JSON.stringify(problems)}`);
    console.log(problem.message);
  };
  return traders.tradeDuring(async () => {
    await exchange.stop(SETTLEMENT, "SIGKILL");
    await untilOutageOf("ledger");
    await traders.untilMoreFills();
    // These fills are still in the outbox when the matchers die.
    await exchange.stop(MATCHERS, "SIGKILL");
    await exchange.start(SETTLEMENT);
    await untilOutageOf("book");
    await until(async () => traders.failedCalls > 0);
    await exchange.start(MATCHERS);
    await traders.untilMoreFills();
  });
}

async function restoreFleet(exchange: ExchangeProcesses, traders: Traders): Promise<void> {
  let saved = 0;
  await traders.tradeDuring(async () => {
    await traders.untilMoreFills();
    saved = traders.acknowledged.length;
    await follow(exchange, "mosaik backup");
    await traders.untilMoreFills();
  });
  equal((await traders.put("late/1", LOW_BID)).status, 200);
  await exchange.interrupt();
  await follow(exchange, "mosaik restore");
  await exchange.start();
  equal((await traders.put("late/1", { ...LOW_BID, quantity: 2 })).status, 200, "the book was not rolled back");
  // The backup has only some of these orders. The others get the same fills again, because they arrive in the same order.
  for (let number = saved; number < traders.acknowledged.length; number++)
    deepEqual(await traders.place(number), traders.acknowledged[number]);
  await traders.tradeDuring(() => traders.untilMoreFills());
}

/** Waits until the ledger has each acknowledged fill exactly once, and the ticker shows the last one's price. */
async function checkLedger(exchange: ExchangeProcesses, traders: Traders): Promise<void> {
  const fills = [FIRST_FILL, ...traders.acknowledged.flat()];
  for (const [name, expected] of Object.entries(balancesAfter(fills))) {
    let found: unknown;
    await until(async () => {
      const { items = [] } = await ask<{ items?: { key: string; value: number }[] }>(exchange, "get", `ledger/${name}`);
      found = Object.fromEntries(items.map(({ key, value }) => [key, value]));
      return isDeepStrictEqual(found, expected);
    }).catch(() => deepEqual(found, expected));
  }
  const shownPrice = () =>
    exchange
      .printedBy("ticker-1")
      .match(/(?<=, last )\d+/g)
      ?.at(-1);
  await until(async () => Number(shownPrice()) === fills.at(-1)?.price);
}

async function untilStatus(exchange: ExchangeProcesses, matches: (status: Status) => boolean): Promise<Status> {
  let status: Status | undefined;
  await until(async () => {
    status = await ask<Status>(exchange, "status");
    return matches(status);
  }).catch((error) => {
    throw new Error(`${error}\nthe last status was ${status?.verdict}: ${JSON.stringify(status?.problems)}`);
  });
  return status as Status;
}

async function ask<T>({ project, firstNodePort }: ExchangeProcesses, ...args: string[]): Promise<T> {
  const env = { MOSAIK_NETWORK: "exchange", MOSAIK_BOOTSTRAP: `127.0.0.1:${firstNodePort}` };
  const { stdout } = await endOf(spawnNode([join(project, "node_modules/.bin/mosaik"), ...args, "--json"], env));
  return JSON.parse(stdout);
}

/** Runs the guide's shell block that has this text, with the ports of the test. @returns its output */
async function follow({ project, firstHttpPort, firstNodePort }: ExchangeProcesses, text: string): Promise<string> {
  const guide = readFileSync(join(ROOT, "docs/guides/several-programs.md"), "utf8");
  const block = guide.match(/(?<=^```sh\n).*?(?=^```)/gms)?.find((code) => code.includes(text));
  ok(block !== undefined, `the guide has no shell block with "${text}"`);
  const script = block
    .replace(/:(808\d)/g, (_, port) => `:${firstHttpPort + Number(port) - 8081}`)
    .replace(":7001", `:${firstNodePort}`);
  return (await run(project, "bash", ["-ec", script])).stdout;
}
