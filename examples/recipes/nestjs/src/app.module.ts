import { type BeforeApplicationShutdown, Module, ValidationPipe } from "@nestjs/common";
import { APP_PIPE, HttpAdapterHost } from "@nestjs/core";
import { TypeOrmModule } from "@nestjs/typeorm";
import { closeServer } from "mosaik/http";
import { type Database, typeormOf } from "mosaik/sqlite";
import { DataSource } from "typeorm";
import { DATABASE, MosaikModule } from "./mosaik.module.js";
import { Order } from "./order.js";
import { OrderEvents } from "./order-events.js";
import { OrdersController } from "./orders.controller.js";
import { OrdersService } from "./orders.service.js";
import { ReportTask } from "./report.task.js";
import { ThrottlingModule } from "./throttling.module.js";

@Module({
  imports: [
    MosaikModule,
    ThrottlingModule,
    TypeOrmModule.forRootAsync({
      inject: [DATABASE],
      // Nest injects nothing into `dataSourceFactory`, so the options carry the database.
      useFactory: (db: Database) => ({ autoLoadEntities: true, extra: { db } }),
      dataSourceFactory: async (options) => typeormOf(DataSource, options?.extra.db, options),
    }),
    TypeOrmModule.forFeature([Order]),
  ],
  controllers: [OrdersController],
  providers: [
    OrderEvents,
    OrdersService,
    ReportTask,
    { provide: APP_PIPE, useValue: new ValidationPipe({ transform: true, whitelist: true }) },
  ],
})
export class AppModule implements BeforeApplicationShutdown {
  constructor(private readonly host: HttpAdapterHost) {}

  beforeApplicationShutdown() {
    return closeServer(this.host.httpAdapter.getHttpServer());
  }
}
