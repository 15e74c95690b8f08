import { Body, Controller, Get, Post, Sse } from "@nestjs/common";
import { SkipThrottle } from "@nestjs/throttler";
import { CreateOrderDto } from "./order.js";
import { OrderEvents } from "./order-events.js";
import { OrdersService } from "./orders.service.js";

@Controller("orders")
export class OrdersController {
  constructor(
    private readonly orders: OrdersService,
    private readonly events: OrderEvents,
  ) {}

  @Post()
  place(@Body() dto: CreateOrderDto) {
    return this.orders.place(dto);
  }

  @Get()
  list() {
    return this.orders.list();
  }

  @Sse("events")
  @SkipThrottle() // a browser does not reconnect after a 429
  watch() {
    return this.events.observe("shipped");
  }
}
