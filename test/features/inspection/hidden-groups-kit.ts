/** A service whose group `billing` has a secret and roles, and the operators who look at it. */
import { deepEqual, doesNotMatch } from "node:assert/strict";
import type { TicketSource } from "../../../src/discovery/index.ts";
import { hashBytes, Identity, idOfName, secretsOf, UniqueId } from "../../../src/identity/index.ts";
import * as inspection from "../../../src/inspection/index.ts";
import { defineQueue } from "../../compat/builds/builds.ts";
import type { NodeOptions, Nodes } from "../../support/groups/nodes.ts";
import { Issuer } from "../access/kit.ts";

export const NETWORK_SECRET = "the secret of this network";
export const GROUP_SECRET = "the secret of the group billing";
export const OTHER_SECRET = "the secret of a different group";
const network = UniqueId.from("test");
const BILLING = idOfName(network, "billing");
const Refunds = defineQueue<string>("refunds");

export interface Credentials {
  readonly groupSecrets?: readonly string[] | undefined;
  readonly ticket?: TicketSource | undefined;
  readonly tags?: readonly string[];
}

export type CommandCode = Pick<typeof inspection, "InspectionClient" | "Surveyor" | "clusterStatusOf">;
export type Operator = Awaited<ReturnType<typeof connect>>;

/** Starts `ada`, who leads, `bob` and `cyd`. One job waits, and `cyd` has crashed, so the group has a problem. */
export async function startService(nodes: Nodes, optionsOf: (name: string) => NodeOptions = () => ({})) {
  const issuer = new Issuer(nodes);
  const ticket: TicketSource = (id) => issuer.ticket(id);
  const rule = { ticket: issuer.validator(), tags: ["finance"], write: { tags: ["writer"] } };
  const join = async (nodeName: string) => {
    const options = { nodeName, secret: NETWORK_SECRET, tickets: ticket, tags: ["finance", "writer"] };
    const { collections } = await nodes.start(nodeName, { ...options, ...optionsOf(nodeName) });
    const tuning = { spreadLeaders: false };
    return collections.join("billing", { expect: 3, secret: GROUP_SECRET, require: rule, tuning });
  };
  const groups = [await join("ada"), await join("bob"), await join("cyd")] as const;
  await groups[0].collection(Refunds).add("order-1");
  await groups[0].transferLeadership(nodes.network("ada").peerId);
  await nodes.sleep(1_000);
  nodes.kill("cyd");
  await nodes.sleep(11_000);
  /** What an observer needs, which does not include the role `write`. */
  const observer = { groupSecrets: [GROUP_SECRET], ticket, tags: ["finance"] };
  let count = 0;
  const operator = (changes: Credentials = {}, code: CommandCode = inspection) =>
    connect(nodes, `10.9.9.${++count}:1`, { ...observer, ...changes }, code);
  return { issuer, groups: groups.slice(0, 2), operator };
}

export async function connect(nodes: Nodes, address: string, credentials: Credentials, code: CommandCode) {
  const env = nodes.world.env(address);
  const identity = Identity.fromSeed(hashBytes(address));
  const transport = nodes.wire.transport({ env, identity, address });
  const secrets = secretsOf(NETWORK_SECRET);
  const inspector = new code.InspectionClient({ env, identity, transport, network, secrets });
  nodes.onClose(() => inspector.close());
  await inspector.present(credentials.ticket === undefined ? [] : [credentials.ticket], credentials.tags);
  const addresses = ["10.0.0.1:7000"];
  const surveyor = new code.Surveyor({ env, inspector, addresses, graceMs: 1_500, timeoutMs: 5_000 });
  const groupSecrets = secretsOf(credentials.groupSecrets);
  return {
    id: identity.peerId,
    env,
    surveyor,
    /** Asks as the dashboard does, which is the most that a command asks. */
    async look() {
      const survey = await surveyor.poll({ groupSecrets, hasEvents: true, historySince: () => 0 });
      return { survey, status: code.clusterStatusOf(survey) };
    },
  };
}

export async function assertShown(operator: Operator): Promise<void> {
  const { survey, status } = await operator.look();
  deepEqual(
    status.groups.map(({ name, leader, missing, collections }) => {
      return [name, leader, missing, collections?.queues?.map(({ name, counts }) => [name, counts.waiting])];
    }),
    [["billing", "ada", ["cyd"], [["refunds", 1]]]],
  );
  const isNamed = ({ message }: { message: string }): boolean => /`cyd`.*`billing`/.test(message);
  const hasHistory = survey.reports.some(({ history = [] }) => history.some(({ group }) => group === BILLING));
  const hasEvents = status.events.some(({ message }) => message === "ada became leader");
  deepEqual([status.problems.some(isNamed), hasEvents, hasHistory], [true, true, true]);
}

/** Checks what both nodes sent, not only what the command would print. */
export async function assertHidden(operator: Operator): Promise<void> {
  const { survey, status } = await operator.look();
  doesNotMatch(JSON.stringify(survey), /billing|refunds/);
  const sent = survey.reports.map(({ groups, events, history }) => {
    const ofGroup = events.filter(({ group }) => group === BILLING);
    return [fieldsOf(groups), fieldsOf(ofGroup), history];
  });
  const allowed = [["id", "state", "voters", "votersConnected"], ["atMs", "group", "type"], []];
  deepEqual(sent, [allowed, allowed]);
  deepEqual(
    status.groups.map(({ name }) => name),
    [UniqueId.short(BILLING)],
  );
}

function fieldsOf(items: readonly object[]): readonly string[] {
  const entries = items.flatMap((item) => Object.entries(item));
  return [...new Set(entries.flatMap(([field, value]) => (value === undefined ? [] : field)))].sort();
}
