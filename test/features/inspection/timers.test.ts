import { deepEqual, rejects } from "node:assert/strict";
import type { TicketSource } from "../../../src/discovery/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { Issuer } from "../access/kit.ts";
import { alarms } from "../groups/timers-kit.ts";
import { GROUP_SECRET, NETWORK_SECRET, OTHER_SECRET } from "./hidden-groups-kit.ts";
import { timerCommandOf } from "./timers-kit.ts";

scenario("listing timers needs the group's secret and its `require`, but not the role `write`", async (nodes) => {
  const issuer = new Issuer(nodes);
  const ticket: TicketSource = (id) => issuer.ticket(id);
  const { groups } = await nodes.start("ada", { secret: NETWORK_SECRET, tickets: ticket, tags: ["finance", "writer"] });
  const rule = { ticket: issuer.validator(), tags: ["finance"], write: { tags: ["writer"] } };
  const group = groups.join("shop", { machine: alarms(), expect: 1, secret: GROUP_SECRET, require: rule });
  await group.execute({ set: ["a", 600_000] });
  const list = timerCommandOf(nodes);
  const observer = { groupSecrets: [GROUP_SECRET], ticket, tags: ["finance"] };
  deepEqual(await list(observer), ["a"]);
  await rejects(list({ ...observer, groupSecrets: undefined }), { failure: "secret" });
  await rejects(list({ ...observer, groupSecrets: [OTHER_SECRET] }), { failure: "secret" });
  await rejects(list({ ...observer, ticket: undefined }), { failure: "group-not-admitted" });
  await rejects(list({ ...observer, tags: [] }), { failure: "group-not-admitted" });
});

scenario("without a quorum, only a weak read lists timers", async (nodes) => {
  const join = async (name: string) =>
    (await nodes.start(name, { secret: NETWORK_SECRET })).groups.join("shop", { machine: alarms(), expect: 3 });
  const [ada] = [await join("ada"), await join("bob"), await join("cyd")];
  await ada.execute({ set: ["a", 600_000] });
  nodes.kill("bob");
  nodes.kill("cyd");
  const list = timerCommandOf(nodes);
  await rejects(ada.listTimers({ timeoutMs: 500 }), { code: "group-offline" });
  await rejects(list(), { failure: "not-read" });
  deepEqual(await list({}, { isCurrent: false }), ["a"]);
  deepEqual((await ada.listTimers({ consistency: "weak" })).count, 1);
});

scenario("a member sends at most 1,000 timers, whatever the client asks for", async (nodes) => {
  const { groups } = await nodes.start("ada", { secret: NETWORK_SECRET });
  const group = groups.join("shop", { machine: alarms(), expect: 1 });
  const ids = Array.from({ length: 1_001 }, (_, at) => String(at).padEnd(256, "\u0001"));
  await group.executeMany(ids.map((id) => ({ set: [id, 600_000] as const })));
  deepEqual(await timerCommandOf(nodes)({}, { limit: 5_000 }), ids.slice(0, 1_000));
});
