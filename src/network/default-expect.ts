import cluster from "node:cluster";
import { badOption, LIMITS } from "../env/index.ts";
import type { DefaultExpect } from "../groups/index.ts";
import { type NodeSettings, wrongSetting } from "../settings/index.ts";
import { type CheckedOptions, listensOnLoopback } from "./options.ts";

/**
 * The `expect` of a node from `Network.fromEnv` that joins without one. Without MOSAIK_EXPECT, only a node that clearly
 * runs alone gets 1, because each node of a cluster would otherwise form its own group. Errors wait for the `join`,
 * because an application that passes `expect` needs neither.
 */
export function defaultExpectOf(settings: NodeSettings, options: CheckedOptions): DefaultExpect {
  const text = settings.given("MOSAIK_EXPECT")?.text;
  const isProduction = settings.given("NODE_ENV")?.text.toLowerCase() === "production";
  // In its fork mode, pm2 does not use `node:cluster`.
  const hasPm2Siblings = settings.given("pm_id") !== undefined && Number(settings.given("instances")?.text) > 1;
  return (formation) => {
    if (text !== undefined) return parseExpect(text);
    const signs: readonly (readonly [boolean, string])[] = [
      [isProduction, "NODE_ENV is `production`"],
      [options.secrets.length > 0, "this node has a secret"],
      [options.bootstrap.length > 0, "this node has `bootstrap`"],
      [options.workers !== undefined, "this node has `workers`"],
      [
        cluster.isWorker || hasPm2Siblings,
        "this process is a worker of pm2 or `node:cluster`, which also needs MOSAIK_WORKERS",
      ],
      [formation !== undefined, "this node has a `formation`"],
      [options.advertise !== undefined, "this node has `advertise`"],
      [!listensOnLoopback(options), "other hosts can reach this node"],
    ];
    const sign = signs.find(([isThere]) => isThere)?.[1];
    if (sign === undefined) return 1;
    const fix = "set MOSAIK_EXPECT to the number of members needed to form the group, such as 3, or pass `expect`";
    throw badOption("expect", `is missing, and does not default to 1 because ${sign}: ${fix}`);
  };
}

function parseExpect(text: string): number {
  const expect = /^\d+$/.test(text) ? Number(text) : 0;
  if (expect >= 1 && expect <= LIMITS.expectMax) return expect;
  throw wrongSetting(
    `MOSAIK_EXPECT must be the number of members needed to form the group, from 1 to ${LIMITS.expectMax}. More can join later`,
  );
}
