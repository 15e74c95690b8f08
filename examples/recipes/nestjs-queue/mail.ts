import { setTimeout as sleep } from "node:timers/promises";
import type { OnApplicationBootstrap, OnApplicationShutdown, OnModuleDestroy } from "@nestjs/common";
import { Controller, Inject, Injectable, Module, Param, Post } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { defineQueue, type Handle, type Job, Network, type Queue } from "mosaik";
import { handler } from "mosaik/http";

type Mail = { to: string };
const NETWORK = Symbol("network");
const MAILS = Symbol("mails");

@Module({
  providers: [
    { provide: NETWORK, useFactory: () => Network.fromEnv("shop") },
    {
      provide: MAILS,
      inject: [NETWORK],
      useFactory: (network: Network) => {
        return network.collections.join("jobs").collection(defineQueue<Mail>("mails"));
      },
    },
  ],
  exports: [MAILS],
})
class QueuesModule implements OnApplicationShutdown {
  constructor(@Inject(NETWORK) private readonly network: Network) {}

  onApplicationShutdown() {
    return this.network.close(); // last, because open requests may still add jobs
  }
}

/** Stands for any provider that a job needs, such as an SMTP or database client. */
@Injectable()
class Mailer implements OnModuleDestroy {
  async send({ to }: Mail, signal: AbortSignal) {
    console.log(`sending to ${to}`);
    await sleep(1_000, undefined, { signal });
    console.log(`sent to ${to}`);
  }
  onModuleDestroy() {
    console.log("mailer closed");
  }
}

@Module({ providers: [Mailer], exports: [Mailer] })
class MailerModule {}

@Injectable()
class MailProcessor implements OnApplicationBootstrap, OnModuleDestroy {
  private worker?: Handle;

  constructor(
    @Inject(MAILS) private readonly mails: Queue<Mail>,
    @Inject(Mailer) private readonly mailer: Mailer,
  ) {}

  onApplicationBootstrap() {
    this.worker = this.mails.work((job) => this.process(job), { concurrency: 10, attempts: 5 });
  }
  async process(job: Job<Mail>) {
    await this.mailer.send(job.value, job.signal);
  }
  async onModuleDestroy() {
    await this.worker?.close({ signal: AbortSignal.timeout(10_000) }); // after that, running jobs go to other workers
  }
}

@Controller()
class InviteController {
  constructor(@Inject(MAILS) private readonly mails: Queue<Mail>) {}

  @Post("invite/:to")
  async invite(@Param("to") to: string) {
    return { id: (await this.mails.add({ to })).result.id };
  }
}

@Module({ imports: [QueuesModule, MailerModule], controllers: [InviteController], providers: [MailProcessor] })
class AppModule {}

async function main() {
  const app = await NestFactory.create(AppModule);
  app.use(handler(app.get<Network>(NETWORK)));
  app.enableShutdownHooks();
  await app.listen(process.env.PORT ?? 8080, process.env.HOST ?? "0.0.0.0");
}
void main();
