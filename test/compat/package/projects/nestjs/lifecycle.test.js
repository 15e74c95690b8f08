// What the example does with closed streams and running jobs, which only its own process can see.
import "./dist/orders.test.js";
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { NestFactory } from "@nestjs/core";
import { defineTopic } from "mosaik";
import { AppModule } from "./dist/app.module.js";
import { NETWORK } from "./dist/mosaik.module.js";
import { OrderEvents } from "./dist/order-events.js";
import { OrdersService } from "./dist/orders.service.js";

const OPTIONS = { timeout: 60_000 };

async function start(t) {
  const app = await NestFactory.create(AppModule, { logger: ["error"] });
  await app.listen(0, "127.0.0.1");
  t.after(() => app.close());
  const until = async (condition) => {
    while (!condition()) await sleep(20, undefined, { signal: t.signal });
  };
  return { app, until, url: `${await app.getUrl()}/orders/events` };
}

test("closed streams on a quiet channel leave no subscription", OPTIONS, async (t) => {
  const { app, until, url } = await start(t);
  const count = () => app.get(NETWORK).inspect().topics[0].subscriptions;
  const streams = await Promise.all([url, url, url].map((each) => fetch(each)));
  equal(count(), 3);
  for (const { body } of streams) await body.cancel();
  await until(() => count() === 0);
});

test("a stream that opens during the shutdown ends without an error, so a browser reconnects", OPTIONS, async (t) => {
  const { app, url } = await start(t);
  await app.get(OrderEvents).beforeApplicationShutdown();
  const response = await fetch(url);
  deepEqual([response.status, (await response.text()).trim()], [200, ""]);
});

test("the last requests can publish after the event streams have ended", OPTIONS, async (t) => {
  const { app, url } = await start(t);
  const [events, stream] = [app.get(OrderEvents), await fetch(url)];
  const elsewhere = await app.get(NETWORK).topics.open(defineTopic("order-changes")).subscribe("shipped");
  await events.beforeApplicationShutdown();
  await stream.text();
  await events.publish("shipped", "last");
  equal((await elsewhere[Symbol.asyncIterator]().next()).value.value, "last");
});

test("a running job finishes before TypeORM and the topic close", OPTIONS, async (t) => {
  const { app, until, url } = await start(t);
  const orders = app.get(OrdersService);
  const ship = orders.ship.bind(orders);
  const destroying = t.mock.method(orders, "onModuleDestroy").mock;
  const shipping = t.mock.method(orders, "ship", async (shipment) => {
    await until(() => destroying.callCount() > 0);
    await ship(shipment);
  }).mock;
  const stream = await fetch(url);
  const { id } = await orders.place({ item: "tea" });
  await until(() => shipping.callCount() > 0);
  await app.close();
  equal((await stream.text()).includes(id), true);
});
