// A small shop with NestJS and TypeORM. docs/guides/nestjs.md walks through it.
import { NestFactory } from "@nestjs/core";
import type { Network } from "mosaik";
import { handler } from "mosaik/http";
import { AppModule } from "./app.module.js";
import { NETWORK } from "./mosaik.module.js";

const app = await NestFactory.create(AppModule);
app.use(handler(app.get<Network>(NETWORK))); // serves /livez and /readyz, ahead of all guards
app.enableShutdownHooks();
await app.listen(process.env.PORT ?? 8080, process.env.HOST ?? "127.0.0.1");
