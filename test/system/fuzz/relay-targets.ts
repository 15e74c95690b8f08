import { decodeMessage, RELAY_MESSAGES } from "../../../src/relay/messages.ts";
import { tableTarget } from "./table-targets.ts";
import type { FuzzTarget } from "./target.ts";

/** The decoder for frames between a node and its relay. */
export const relayTargets: readonly FuzzTarget[] = [tableTarget("relay-frame", RELAY_MESSAGES, decodeMessage)];
