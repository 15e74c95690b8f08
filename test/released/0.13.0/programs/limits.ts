// Written against version 0.13.0. The next version must compile and run it unchanged, or give an upgrade step.
import { defineMap, MosaikError, Network } from "mosaik";
import { z } from "zod";

const network = await Network.create("shop", { expect: 1, listen: "127.0.0.1:0", logger: false });
const stock = network.collections.join("shop").collection(defineMap("stock", { schema: z.number().min(0) }));
await stock.set("tea", 3);

const sales = await Promise.allSettled(Array.from({ length: 5 }, () => stock.increment("tea", -1)));
const sold = sales.filter(({ status }) => status === "fulfilled");
const rejected = sales.filter((sale) => sale.status === "rejected" && MosaikError.is(sale.reason, "schema-rejected"));
console.log(`${sold.length} sold, ${rejected.length} schema-rejected, ${stock.get("tea")} left`);
await network.close();
