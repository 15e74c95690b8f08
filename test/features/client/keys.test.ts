// A client resends a command that has an idempotency key, and never denies an attempt whose fate it does not know.
import { deepEqual, equal, rejects } from "node:assert/strict";
import type { RemoteMachine } from "../../../src/client/index.ts";
import { LIMITS } from "../../../src/env/index.ts";
import { countOf, pay, till } from "../groups/machine/keys-kit.ts";
import { fromProxy, frozen, type Route, refused, replyLost, type Shop, withClient } from "./setup.ts";

type Remote = RemoteMachine<ReturnType<typeof till>>;
const UNKNOWN = { outcome: "unknown" };

function withTill(title: string, play: (remote: Remote, shop: Shop) => Promise<void>): void {
  withClient(title, async (client, shop) => {
    const group = shop.nodes.network("member-1").groups.join("till", { machine: till(), expect: 1 });
    await shop.replaceGateway(group);
    const remote: Remote = client.machine("till");
    await countOf(remote);
    await play(remote, shop);
  });
}

/** A gateway's answer to the only call of a request. */
function answering(code: string): Route {
  const answers = [{ error: { code, message: code, outcome: "not-applied" } }];
  return async (deliver) => {
    const reply = JSON.parse(await (await deliver()).text());
    return fromProxy(200, {}, JSON.stringify({ ...reply, answers }))(deliver, undefined as never);
  };
}

withTill("a keyed command is resent until its answer arrives, and runs once", async (remote, shop) => {
  shop.next.push(replyLost, frozen, fromProxy(502), answering("overloaded"), refused);
  deepEqual(await Promise.all([pay(remote, "a"), shop.nodes.sleep(20).then(() => pay(remote, "a"))]), [1, 1]);
  await remote.execute("close");
  shop.next.push(replyLost);
  await rejects(pay(remote, "b"), { code: "command-rejected", outcome: "not-applied" });
  equal(await countOf(remote), 1);
});

withTill("a keyed command does not overtake an earlier one that is resent", async (remote, shop) => {
  shop.next.push(frozen);
  deepEqual(await Promise.all([pay(remote, "a"), shop.nodes.sleep(20).then(() => pay(remote, "b"))]), [1, 2]);
});

withTill("a full reply does not prove that no copy has run a keyed command", async (remote, shop) => {
  shop.route = refused;
  shop.next.push(async (deliver, request) => {
    const reply = JSON.parse(await (await deliver()).text());
    const details = { bytesMax: LIMITS.remoteReplyBytesMax };
    reply.answers[1] = { error: { code: "too-large", message: "", outcome: "not-applied", details } };
    return fromProxy(200, {}, JSON.stringify(reply))(deliver, request);
  });
  await Promise.all([pay(remote, "a"), rejects(pay(remote, "b"), UNKNOWN)]);
});

withTill("an error is `not-applied` if the fate of every attempt is known", async (remote, shop) => {
  await pay(remote, "a");
  shop.next.push(refused);
  await rejects(pay(remote, "a", 6), { code: "key-reused", outcome: "not-applied" });
  shop.route = refused;
  await rejects(pay(remote, "b"), { code: "group-offline", outcome: "not-applied" });
});

withTill("after a lost attempt, every error has an unknown outcome", async (remote, shop) => {
  for (const code of ["bad-option", "not-allowed", "group-full", "command-unsupported", "command-failed"]) {
    shop.next.push(replyLost, answering(code));
    await rejects(pay(remote, "a"), { code, ...UNKNOWN });
  }
  for (const route of [refused, answering("overloaded"), answering("group-offline")]) {
    shop.next.push(replyLost);
    shop.route = route;
    await rejects(pay(remote, "a"), { code: "outcome-unknown", ...UNKNOWN });
  }
});

withTill("aborting or closing after a lost attempt leaves the outcome unknown", async (remote, shop) => {
  const [client, controller] = [shop.connect(), new AbortController()];
  shop.next.push(replyLost, replyLost);
  shop.route = refused;
  const aborted = remote.execute("open", { idempotencyKey: "a", signal: controller.signal });
  const checks = Promise.all([rejects(aborted, UNKNOWN), rejects(pay(client.machine("till"), "b"), UNKNOWN)]);
  await shop.nodes.sleep(1_000);
  controller.abort();
  await client.close({ signal: AbortSignal.abort() });
  await checks;
});

withTill("a key is never dropped on its way", async (remote, shop) => {
  for (const empty of [undefined, null, ""]) await rejects(pay(remote, empty as never), { code: "bad-option" });
  const calls = [null, ""].map((idempotencyKey) => ["till", "execute", { pay: { cents: 5 } }, { idempotencyKey }]);
  const { answers } = JSON.parse(await (await shop.deliver(JSON.stringify({ calls }))).text());
  deepEqual(
    answers.map(({ error }: { error: { code: string } }) => error.code),
    ["bad-option", "bad-option"],
  );
  const unkeyed = pay(shop.connect().machine("counter"), "a");
  await rejects(unkeyed, { code: "bad-option", message: /keeps keys/ });
  // As in a job.
  const hidden = Object.defineProperty({}, "idempotencyKey", { value: "a" });
  shop.next.push(replyLost);
  await remote.execute({ pay: { cents: 5 } }, hidden);
  equal(await countOf(remote), 1);
});
