/**
 * The slow scenarios with real processes in network namespaces. The quick ones are the `*.tools.ts` files in this folder.
 *
 *     npm run test:namespaces [-- NAME...]
 *
 * A NAME selects the scenarios that start with it. Exit codes: 0 all passed; 1 one failed; 2 wrong usage, or a tool or release is not available.
 */
import { MissingPeer } from "../../../bench/harness.ts";
import { MissingRelease } from "../../compat/builds/releases.ts";
import { findNamespaces } from "../tools/programs.ts";
import { chatMeetsThroughDht, chatMergesAfterPartition, chatSurvivesDepartures } from "./chat-scenarios.ts";
import { Namespaces } from "./namespaces.ts";
import {
  nodesPunchPastResettingRouter,
  punchedLinksSurviveNewAddress,
  randomPortsStayRelayed,
  releasedNodePunches,
} from "./punch-scenarios.ts";
import { groupSurvivesBeaconRestart, groupTakesDirectPath, releasedMembersWork } from "./relay-scenarios.ts";
import {
  deadRecordsAreDisplaced,
  fourNodesAreNotBanned,
  groupSurvivesRouterRestart,
  nodesMeetThroughReflector,
  nodesMeetWithRouterDown,
  releasedNodeMeetsThroughDht,
  unusableLanIsReported,
} from "./rendezvous-scenarios.ts";
import { callsOutlastBlocksButNotHosts } from "./service-scenarios.ts";
import { leaderJobRunsOnce, releasedMembersServeOnSlowLinks } from "./slow-link-scenarios.ts";

const SCENARIOS = Object.entries({
  "chat-departures": chatSurvivesDepartures,
  "chat-partition": chatMergesAfterPartition,
  "chat-dht": chatMeetsThroughDht,
  "dht-restart": groupSurvivesRouterRestart,
  "dht-dead-records": deadRecordsAreDisplaced,
  "dht-router-down": nodesMeetWithRouterDown,
  "dht-rotation": fourNodesAreNotBanned,
  "dht-released": releasedNodeMeetsThroughDht,
  "mdns-reflector": nodesMeetThroughReflector,
  "mdns-no-ipv4": unusableLanIsReported,
  "punch-resets": nodesPunchPastResettingRouter,
  "punch-random-ports": randomPortsStayRelayed,
  "punch-new-address": punchedLinksSurviveNewAddress,
  "punch-released": releasedNodePunches,
  "relay-restart": groupSurvivesBeaconRestart,
  "relay-direct": groupTakesDirectPath,
  released: releasedMembersWork,
  "service-blocks": callsOutlastBlocksButNotHosts,
  "slow-link-job": leaderJobRunsOnce,
  "slow-link-released": releasedMembersServeOnSlowLinks,
});

const wanted = process.argv.slice(2);
const unknown = wanted.find((prefix) => !SCENARIOS.some(([name]) => name.startsWith(prefix)));
if (unknown !== undefined) {
  console.error(`there is no scenario "${unknown}"; there are: ${SCENARIOS.map(([name]) => name).join(", ")}`);
  process.exit(2);
}

for (const [name, scenario] of SCENARIOS) {
  if (wanted.length > 0 && !wanted.some((prefix) => name.startsWith(prefix))) continue;
  const startMs = Date.now();
  const log = (step: string): void =>
    console.log(`${name} at ${((Date.now() - startMs) / 1_000).toFixed(1)} s: ${step}`);
  const world = new Namespaces();
  try {
    findNamespaces();
    await scenario(world, log);
    log("passed");
  } catch (error) {
    const isMissing = error instanceof MissingPeer || error instanceof MissingRelease;
    log(isMissing ? "left out" : "FAILED");
    console.error(isMissing ? error.message : error);
    if (process.exitCode !== 1) process.exitCode = isMissing ? 2 : 1;
  } finally {
    await world.close();
  }
}
