import { Inject, Injectable, Logger, type OnApplicationBootstrap, type OnModuleDestroy } from "@nestjs/common";
import { InjectRepository } from "@nestjs/typeorm";
import { defineQueue, type Handle, type Network, type Queue } from "mosaik";
import { type Database, type JobOutbox, openOutbox } from "mosaik/sqlite";
import type { Repository } from "typeorm";
import { DATABASE, NETWORK } from "./mosaik.module.js";
import { type CreateOrderDto, Order } from "./order.js";
import { OrderEvents } from "./order-events.js";

type Shipment = { id: string; dto: CreateOrderDto };
const Shipments = defineQueue<Shipment>("shipments");

@Injectable()
export class OrdersService implements OnApplicationBootstrap, OnModuleDestroy {
  private readonly logger = new Logger(OrdersService.name);
  private readonly shipments: Queue<Shipment>;
  private readonly outbox: JobOutbox<Shipment>;
  private worker?: Handle;

  constructor(
    @Inject(NETWORK) network: Network,
    @Inject(DATABASE) private readonly db: Database,
    @InjectRepository(Order) private readonly orders: Repository<Order>,
    private readonly events: OrderEvents,
  ) {
    const group = network.collections.join("shop");
    this.shipments = group.collection(Shipments);
    this.outbox = openOutbox(db, group, Shipments);
  }

  list(): Promise<Order[]> {
    return this.orders.find();
  }

  place(dto: CreateOrderDto): Promise<Order> {
    return this.orders.manager.transaction(async (manager) => {
      const order = await manager.save(manager.create(Order, { item: dto.item, status: "placed" }));
      await this.outbox.add(manager, { id: order.id, dto });
      return order;
    });
  }

  async ship({ id, dto }: Shipment): Promise<void> {
    this.logger.log(`shipping ${dto.item} for order ${id}`);
    await this.orders.update(id, { status: "shipped" });
    // The change is already committed, so a failed announcement must not fail the job.
    await this.events.publish("shipped", id).catch((error) => this.logger.error(error));
  }

  onApplicationBootstrap() {
    // Not awaited, so that health checks are answered meanwhile. A process whose migration has failed takes no jobs.
    this.db.when
      .online()
      .then(() => {
        this.worker = this.shipments.work((job) => this.ship(job.value), { concurrency: 10, attempts: 12 });
      })
      .catch((error) => this.logger.error(error));
  }

  async onModuleDestroy() {
    await this.worker?.close({ timeoutMs: 5_000 }); // then hands back the jobs that are still running
  }
}
