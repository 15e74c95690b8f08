import { Inject, Injectable, Logger, type OnApplicationBootstrap, type OnModuleDestroy } from "@nestjs/common";
import { InjectRepository } from "@nestjs/typeorm";
import type { Network } from "mosaik";
import type { Repository } from "typeorm";
import { NETWORK } from "./mosaik.module.js";
import { Order } from "./order.js";

/** Logs the backlog every minute, in one process at a time. */
@Injectable()
export class ReportTask implements OnApplicationBootstrap, OnModuleDestroy {
  private readonly logger = new Logger(ReportTask.name);
  private readonly stop = new AbortController();

  constructor(
    @Inject(NETWORK) private readonly network: Network,
    @InjectRepository(Order) private readonly orders: Repository<Order>,
  ) {}

  onApplicationBootstrap() {
    const { signal } = this.stop;
    const onError = (error: unknown) => this.logger.error(error);
    this.network.collections
      .join("shop")
      .whileLeader((leadership) => this.report(leadership.signal), { signal, onError })
      .catch((error) => signal.aborted || onError(error));
  }

  onModuleDestroy() {
    this.stop.abort();
  }

  private async report(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      this.logger.log(`orders waiting: ${await this.orders.countBy({ status: "placed" })}`);
      await this.network.clock.sleep(60_000, { signal });
    }
  }
}
