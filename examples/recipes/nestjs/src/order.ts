import { Length } from "class-validator";
import { Column, Entity, PrimaryGeneratedColumn } from "typeorm";

export class CreateOrderDto {
  @Length(1, 100)
  item!: string;
}

@Entity("orders")
export class Order {
  @PrimaryGeneratedColumn("uuid")
  id!: string;

  @Column()
  item!: string;

  @Column()
  status!: "placed" | "shipped";
}
