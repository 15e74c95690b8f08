import { Controller, Get, Inject, Module, type OnApplicationShutdown } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { defineMap, Network, type ReplicatedMap } from "mosaik";
import { handler } from "mosaik/http";

class Cluster implements OnApplicationShutdown {
  readonly visits: ReplicatedMap<string, number>;

  constructor(readonly network: Network) {
    this.visits = network.collections.join("web").collection(defineMap<string, number>("visits"));
  }
  onApplicationShutdown() {
    return this.network.close();
  }
}

@Controller()
class HomeController {
  constructor(@Inject(Cluster) private readonly cluster: Cluster) {}

  @Get()
  async home() {
    return { visits: (await this.cluster.visits.increment("home")).result };
  }
}

@Module({
  controllers: [HomeController],
  providers: [{ provide: Cluster, useFactory: async () => new Cluster(await Network.fromEnv("shop")) }],
})
class AppModule {}

async function main() {
  const app = await NestFactory.create(AppModule);
  app.use(handler(app.get(Cluster).network));
  app.enableShutdownHooks();
  await app.listen(process.env.PORT ?? 8080, process.env.HOST ?? "0.0.0.0");
}
void main();
