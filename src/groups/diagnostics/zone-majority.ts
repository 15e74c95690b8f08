import { DEPLOY_QUIET_MS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { MemberContext } from "../context/member-context.ts";
import { peerOf } from "../log/member-id.ts";
import { zonesOf } from "../voters/member-zones.ts";
import { FLOOR_MIN } from "../voters/voter-change-rule.ts";
import { criticalZone, type Zones } from "../voters/zone-rule.ts";
import type { DiagnosedNode } from "./diagnosed-member.ts";

type Context = Pick<MemberContext, "env" | "problems" | "connections" | "roles" | "zone" | "maxVoters"> & {
  readonly group: string;
};

/**
 * Reports a group that would not survive the loss of a zone, once that has lasted longer than moving the votes takes.
 * Only the leader reports it, but every member counts, because leaders change. It needs no timer, because even a
 * hibernating member refreshes its problems now and then.
 */
export class ZoneMajority {
  readonly #context: Context;
  readonly #describe: (peer: PeerId) => string;
  #sinceMs: number | undefined;

  constructor(context: Context, describe: (peer: PeerId) => string) {
    this.#context = context;
    this.#describe = describe;
  }

  refresh(raftNode: DiagnosedNode | undefined): void {
    const { env, problems, group } = this.#context;
    const zones: Zones = raftNode === undefined ? new Map() : zonesOf(this.#context, raftNode);
    const voters = raftNode?.voters ?? [];
    const critical = criticalZone(zones, voters);
    const nowMs = env.clock.monotonicUs() / 1_000;
    this.#sinceMs = critical === undefined ? undefined : (this.#sinceMs ?? nowMs);
    const isLasting = nowMs - (this.#sinceMs ?? nowMs) >= DEPLOY_QUIET_MS;
    if (critical === undefined || !isLasting) return problems.end("zone-majority", "");
    if (raftNode?.isLeader !== true) return problems.withdraw("zone-majority", "");
    const [stops, has] = voters.every((one) => zones.get(one)) ? ["would stop", "has"] : ["could stop", "may have"];
    const risk = `group \`${group}\` ${stops} if zone \`${critical.zone}\` failed, which ${has} ${critical.votes} of its ${voters.length} voters`;
    problems.begin("zone-majority", "", `${risk}: ${this.#fixFor(zones)}`);
  }

  #fixFor(zones: Zones): string {
    const [lacking] = [...zones].find(([, zone]) => zone === undefined) ?? [];
    if (lacking !== undefined)
      return `set \`zone\` (MOSAIK_ZONE) on ${this.#describe(peerOf(lacking))}, because zones are ignored until every member that may vote has one`;
    if (this.#context.maxVoters < FLOOR_MIN) return `raise \`maxVoters\` to ${FLOOR_MIN}`;
    return "start more members in the other zones, and spread those that may form the group (`formation`) over the zones";
  }
}
