// Who sees a group that has a secret and roles, in `mosaik status` and the dashboard.
import { deepEqual, doesNotMatch, equal } from "node:assert/strict";
import { LIMITS } from "../../../src/env/index.ts";
import { hashBytes, Identity, secretsOf } from "../../../src/identity/index.ts";
import type { Ticket } from "../../../src/index.ts";
import { TOPIC } from "../../../src/inspection/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import {
  assertHidden,
  assertShown,
  type Credentials,
  GROUP_SECRET,
  OTHER_SECRET,
  startService,
} from "./hidden-groups-kit.ts";

scenario("an operator who could observe a group sees its name, leader, queues, problems and past", async (nodes) => {
  const { operator } = await startService(nodes);
  await assertShown(await operator());
  await assertShown(await operator({ groupSecrets: [OTHER_SECRET, `${GROUP_SECRET}\n`] }));
});

scenario("an operator who fails any one check sees only the group's id, and causes no warning", async (nodes) => {
  const { issuer, operator } = await startService(nodes);
  const stranger = Identity.fromSeed(hashBytes("stranger")).peerId;
  const lacks: Readonly<Record<string, Credentials>> = {
    "no secret": { groupSecrets: undefined },
    "a wrong secret": { groupSecrets: [OTHER_SECRET] },
    "no ticket": { ticket: undefined },
    "the ticket of a different peer": { ticket: () => issuer.ticket(stranger) },
    "an expired ticket": { ticket: (id) => ({ ...issuer.ticket(id, -3_600_000), expires: undefined }) },
    "no role": { tags: [] },
    "only the role `write`": { tags: ["writer"] },
  };
  const logged = nodes.log.length;
  // An admitted client on another link must not open the group to the rest.
  await assertShown(await operator());
  for (const [name, credentials] of Object.entries(lacks))
    await assertHidden(await operator(credentials)).catch((cause) => Promise.reject(new Error(name, { cause })));
  deepEqual(
    nodes.log.slice(logged).filter(({ level, fields }) => level === "warn" && fields.problem !== "no-bootstrap"),
    [],
  );
});

scenario(
  "an open dashboard loses a group when its ticket expires or is revoked, or the secret changes",
  async (nodes) => {
    const { issuer, groups, operator } = await startService(nodes);
    let first: Ticket | undefined;
    const expiring = await operator({ ticket: (id) => (first ??= issuer.ticket(id, 5_000)) });
    const [revoked, outdated] = [await operator(), await operator()];
    for (let leftMs = 5_000 + LIMITS.ticketGraceMs; leftMs > 0; leftMs -= 10_000) {
      if (leftMs > LIMITS.ticketGraceMs) await assertShown(expiring);
      // Idle links would close.
      for (const one of [expiring, revoked, outdated]) await one.look();
      await nodes.sleep(10_000);
    }
    await assertHidden(expiring);

    await assertShown(revoked);
    issuer.revoked.add(revoked.id);
    for (const group of groups) await group.update({});
    await assertHidden(revoked);

    await assertShown(outdated);
    for (const secret of [[OTHER_SECRET, GROUP_SECRET], OTHER_SECRET]) {
      for (const group of groups) await group.update({ secret });
      await nodes.sleep(1_000);
    }
    await assertHidden(outdated);
    await assertShown(await operator({ groupSecrets: [OTHER_SECRET] }));
  },
);

scenario("a slow validator hides the group until it has answered, but not the node", async (nodes) => {
  const { issuer, operator } = await startService(nodes);
  issuer.delayMs = 300;
  await assertShown(await operator());
  issuer.delayMs = 4_000;
  const late = await operator();
  await assertHidden(late);
  await nodes.sleep(5_000);
  await assertShown(late);
});

scenario("a node's metrics and internal state hide the group even from an operator who sees it", async (nodes) => {
  const { operator } = await startService(nodes);
  const admitted = await operator();
  await assertShown(admitted);
  const link = admitted.surveyor.visitOf(nodes.network("ada").peerId);
  for (const topic of [TOPIC.metrics, TOPIC.inspect]) {
    const answer = await link?.askAboutGroups(topic, 0, secretsOf(GROUP_SECRET));
    equal(typeof answer, "object");
    doesNotMatch(JSON.stringify(answer), /billing/);
  }
});
