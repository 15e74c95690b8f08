import { equal, ok, rejects } from "node:assert/strict";
import type { Failed } from "./driver.ts";
import { answer, dropRequest, loseReply, onFirst, pass } from "./proxy.ts";
import type { Scenarios } from "./scenario.ts";

export const LOCKS: Scenarios = {
  async "a waiter gets the lock after its release, with a higher token"({ proxy, client, other, until }) {
    const first = await other.enter();
    equal(await client.tryAcquire(), false);
    const waiting = onFirst("renew", pass);
    proxy.rule = waiting;
    const second = client.enter();
    await until(waiting.isUsed);
    await other.transact();
    await other.leave("return");
    ok((await second) > first);
    equal(await client.get(), 1);
  },
  async "a block that throws releases the lock, and passes its error on"({ client, other }) {
    await client.enter();
    await rejects(client.leave("throw"), { code: "other" });
    equal(await other.tryAcquire(), true);
  },
  async "closing a client releases its locks"({ client, other }) {
    equal(await client.tryAcquire(), true);
    await client.close();
    equal(await other.tryAcquire(), true);
  },
  async "closing a client takes its waiters out of the line"({ proxy, client, other, until }) {
    await other.enter();
    const waiting = onFirst("renew", pass);
    proxy.rule = waiting;
    const failed = rejects(client.enter(), { code: "closed" });
    await until(waiting.isUsed);
    await Promise.all([client.close(), failed]);
    await other.leave("return");
    equal(await other.tryAcquire(), true);
  },
  async "a lost reply to `acquire` leaves one claim, and a lost `release` is resent"({ proxy, client, other }) {
    const release = onFirst("release", dropRequest);
    proxy.rule = onFirst("acquire", loseReply, release);
    await client.enter();
    equal(await other.tryAcquire(), false);
    await client.leave("return");
    ok(release.isUsed());
    equal(await other.tryAcquire(), true);
  },
  async "renewals keep a lock, even if one is denied"({ proxy, client, other, until }) {
    let renewals = 0;
    proxy.rule = onFirst("renew", answer({ status: 403, body: "" }), (forward, body) => {
      if (body.includes('"renew"')) renewals++;
      return forward();
    });
    await client.enter();
    await until(() => renewals >= 4);
    equal(await other.tryAcquire(), false);
    await client.leave("return");
  },
  async "a wrong token fails `acquire`"({ connect }) {
    await rejects(connect({ token: "a-token-that-is-wrong" }).enter(), { code: "not-allowed", outcome: "not-applied" });
  },
  async "`acquire` waits through an outage that is longer than the client's timeout"({ proxy, connect, until }) {
    let requests = 0;
    proxy.rule = async () => void requests++;
    const entered = connect({ timeoutMs: 1_000 }).enter();
    // The delays between this many requests add up to more than the timeout.
    await until(() => requests >= 12);
    proxy.rule = pass;
    ok((await entered) > 0);
  },
  async "a lost lock stays lost, and fences its writes"({ proxy, client, other }) {
    await client.enter();
    proxy.rule = dropRequest;
    await client.untilLost();
    await other.enter();
    proxy.rule = pass;
    await rejects(client.transact(), { code: "lease-lost", outcome: "not-applied" });
    await rejects(client.leave("return"), { code: "lease-lost" });
    equal(await client.tryAcquire(), false);
    equal(await other.get(), null);
  },
  async "a lost lock says nothing about the writes in its block"({ proxy, client, other }) {
    await client.enter();
    await client.transact();
    proxy.rule = dropRequest;
    await client.untilLost();
    proxy.rule = pass;
    await rejects(
      client.leave("return"),
      ({ code, outcome }: Failed) => code === "lease-lost" && outcome !== "not-applied",
    );
    equal(await other.get(), 1);
  },
  async "a write with a released lock is not applied"({ client }) {
    await client.enter();
    await client.leave("return");
    await rejects(client.transact(), { code: "lease-lost", outcome: "not-applied" });
    equal(await client.get(), null);
  },
};
