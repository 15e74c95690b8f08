import "./latency.js";
import { Controller, Get, Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { Throttle } from "@nestjs/throttler";
import { handler } from "mosaik/http";
import { MosaikModule, NETWORK } from "./dist/mosaik.module.js";
import { ThrottlingModule } from "./dist/throttling.module.js";

const HOUR_MS = 3_600_000;
const LIMITS = {
  home: { limit: 10 },
  longBlock: { limit: 1, blockDuration: HOUR_MS },
  shortBlock: { limit: 1, ttl: HOUR_MS, blockDuration: 500 },
  shortWindow: { limit: 1, ttl: 500, blockDuration: 0 },
};

class Routes {
  home() {}
  longBlock() {}
  shortBlock() {}
  shortWindow() {}
}
class AppModule {}

// JavaScript has no decorator syntax.
for (const [name, limits] of Object.entries(LIMITS))
  for (const decorate of [Get(name), Throttle({ default: limits })])
    decorate(Routes.prototype, name, Object.getOwnPropertyDescriptor(Routes.prototype, name));
Controller()(Routes);
Module({ imports: [MosaikModule, ThrottlingModule], controllers: [Routes] })(AppModule);

const app = await NestFactory.create(AppModule);
app.use(handler(app.get(NETWORK)));
await app.listen(process.env.PORT, process.env.HOST);
