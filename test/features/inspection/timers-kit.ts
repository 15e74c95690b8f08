import { idOfName, secretsOf, UniqueId } from "../../../src/identity/index.ts";
import * as inspection from "../../../src/inspection/index.ts";
import { TimerReader } from "../../../src/inspection/timer-reader.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { type Credentials, connect } from "./hidden-groups-kit.ts";

/** Returns a function that reads the timers of the group `shop` as a new run of `mosaik timers` does. */
export function timerCommandOf(nodes: Nodes) {
  let count = 0;
  return async (credentials: Credentials = {}, { isCurrent = true, limit = 20 } = {}) => {
    const { env, surveyor } = await connect(nodes, `10.9.9.${++count}:1`, credentials, inspection);
    const [secret] = secretsOf(credentials.groupSecrets);
    const reader = new TimerReader(env, surveyor, idOfName(UniqueId.from("test"), "shop"), secret);
    const answer = await reader.read({ prefix: "", limit, isCurrent }, new AbortController().signal);
    return "failure" in answer ? answer : answer.timers.map(({ id }) => id);
  };
}
