// Errors, and what they claim about a write.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { freePortRange } from "../../../support/children.ts";
import type { Failed } from "./driver.ts";
import { answer, dropRequest, loseReply, onFirst, pass, type Reply, type Rule, replaceReply } from "./proxy.ts";
import type { Scenarios } from "./scenario.ts";

/** For the calls that are meant to run out of time. */
const SHORT = { timeoutMs: 3_000 };
const UNKNOWN = { code: "outcome-unknown", outcome: "unknown" };

const page = (status: number): Reply => ({ status, body: "<html>the proxy's page</html>" });
const json = (status: number, code: string): Reply => ({
  status,
  body: JSON.stringify({ error: { code, message: "rejected", outcome: "not-applied" } }),
});
const notApplied = (code: string): Failed => ({ code, outcome: "not-applied" });
const unknown = (code: string): Failed => ({ code, outcome: "unknown" });

/** A response to every copy of a write, the error of a new client, and that of a client which has been served before, if it differs. */
const RESPONSES: Readonly<Record<string, readonly [Reply, Partial<Failed>, Failed?]>> = {
  "a proxy's 413": [page(413), notApplied("too-large")],
  "the gateway's 413": [json(413, "too-large"), notApplied("too-large")],
  "the gateway's 400": [json(400, "bad-option"), notApplied("bad-option")],
  "the gateway's 401": [json(401, "not-allowed"), notApplied("not-allowed"), unknown("not-allowed")],
  "the gateway's 403": [json(403, "not-allowed"), notApplied("not-allowed"), unknown("not-allowed")],
  "a proxy's 400": [page(400), UNKNOWN],
  "a proxy's 401": [page(401), unknown("not-allowed")],
  "a proxy's 403": [page(403), unknown("not-allowed")],
  "a proxy's 404": [page(404), { outcome: "unknown" }],
  "a proxy's redirect": [page(302), { outcome: "unknown" }],
  "a proxy's 429": [page(429), UNKNOWN],
  "a proxy's 502": [page(502), UNKNOWN],
  "a proxy's page with status 200": [page(200), UNKNOWN],
  "a 400 with a code that is not mosaik's": [json(400, "BadRequest"), UNKNOWN],
  "a 422 that looks like the gateway's": [json(422, "bad-option"), unknown("bad-option")],
  "a 500 that looks like the gateway's": [json(500, "bad-option"), UNKNOWN],
  "the gateway's 503": [json(503, "overloaded"), UNKNOWN],
};

/** Faults that a client hides by resending. */
const HICCUPS: Readonly<Record<string, Rule>> = {
  "a lost request": dropRequest,
  "a lost reply": loseReply,
  "a duplicated request": (forward) => forward().then(() => forward()),
  "a truncated reply": (forward) => forward().then(({ status, body }) => ({ status, body: body.slice(0, -5) })),
  "a reply that never comes": (forward) => forward().then(() => new Promise(() => {})),
  "a proxy's 400": replaceReply(page(400)),
  "a proxy's 502": replaceReply(page(502)),
  "the gateway's 503": answer(json(503, "overloaded")),
};

const responses = Object.entries(RESPONSES).map(
  ([name, [reply, first, later = first]]): Scenarios => ({
    async [`a first write that gets ${name} is ${first.outcome}`]({ proxy, connect }) {
      proxy.rule = answer(reply);
      await rejects(connect(SHORT).increment(), first);
    },
    async [`a later write that gets ${name} is ${later.outcome}`]({ proxy, connect }) {
      const client = connect(SHORT);
      await client.increment();
      proxy.rule = answer(reply);
      await rejects(client.increment(), later);
    },
  }),
);

const hiccups = Object.entries(HICCUPS).map(
  ([name, fault]): Scenarios => ({
    async [`a write and a transaction apply once despite ${name}`]({ proxy, client, other }) {
      const rules = [onFirst("increment", fault), onFirst("transaction", fault)] as const;
      proxy.rule = rules[0];
      equal(await client.increment(), 1);
      proxy.rule = rules[1];
      await client.transact();
      equal(await other.get(), 2);
      ok(rules.every((rule) => rule.isUsed()));
    },
  }),
);

const rejections = [page(413), json(400, "bad-option"), json(401, "not-allowed")].map(
  (reply): Scenarios => ({
    async [`a ${reply.status} proves nothing about an earlier copy`]({ proxy, client, other }) {
      proxy.rule = onFirst("increment", loseReply, answer(reply));
      await rejects(client.increment(), { outcome: "unknown" });
      equal(await other.get(), 1);
    },
  }),
);

const others: Scenarios = {
  async "a wrong token is denied"({ connect, other }) {
    await rejects(connect({ token: "a-token-that-is-wrong" }).increment(), notApplied("not-allowed"));
    equal(await other.get(), null);
  },
  async "a value that is too large is rejected, and the client continues"({ other }) {
    await rejects(other.set("x".repeat(1_500_000)), notApplied("too-large"));
    equal(await other.increment(), 1);
  },
  async "a closed client rejects calls"({ client }) {
    await client.close();
    await rejects(client.increment(), notApplied("closed"));
  },
  async "a write that cannot connect is not-applied"({ connect }) {
    const urls = [`http://127.0.0.1:${await freePortRange(1)}/`];
    await rejects(connect({ ...SHORT, urls }).increment(), notApplied("group-offline"));
  },
  async "an error shows the URL without its query, which may hold a secret"({ proxy, connect }) {
    proxy.rule = answer(page(413));
    const client = connect({ urls: [`${proxy.url}?key=secret`] });
    await rejects(
      client.increment(),
      ({ message = "" }: Failed) => message.includes(proxy.url) && !/secret/.test(message),
    );
  },
  async "a client fails over to the URL that works"({ proxy, gatewayUrl, connect }) {
    proxy.rule = replaceReply(page(502));
    // Each client starts at a random URL.
    for (let count = 1; count <= 6; count++) equal(await connect({ urls: [proxy.url, gatewayUrl] }).increment(), count);
  },
  async "a read whose replies are all lost is not-applied"({ proxy, connect }) {
    proxy.rule = loseReply;
    await rejects(connect(SHORT).get(), notApplied("group-offline"));
  },
  async "a write whose replies are all lost is unknown, and applies once"({ proxy, connect, other }) {
    const client = connect(SHORT);
    proxy.rule = loseReply;
    await rejects(client.increment(), UNKNOWN);
    proxy.rule = pass;
    deepEqual([await client.increment(), await other.get()], [2, 2]);
  },
  async "a write that arrives late does not overwrite the next one"({ proxy, connect, other }) {
    const client = connect(SHORT);
    const held: (() => Promise<Reply>)[] = [];
    proxy.rule = async (forward) => void held.push(forward);
    await rejects(client.set(1), UNKNOWN);
    proxy.rule = pass;
    await client.set(2);
    ok(await held[0]?.());
    equal(await other.get(), 2);
  },
};

export const OUTCOMES: Scenarios = Object.assign({}, ...responses, ...hiccups, ...rejections, others);
