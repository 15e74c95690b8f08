// What the compiler must infer, and what it must reject. Checked by tsc; nothing here runs.
import { z } from "zod";
import { defineService, MosaikError, type Network, type PeerId } from "../../../src/index.ts";

type Equal<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
function same<A, B>(_proof: Equal<A, B>): void {}

const Quote = defineService("quote", {
  request: z.object({ item: z.string(), count: z.number().default(1) }),
  reply: z.object({ cents: z.number() }),
});
const When = defineService("when", { request: z.null(), reply: z.string().transform((text) => new Date(text)) });
const Explicit = defineService<string, { cents: number }>("explicit", {
  reply: z.object({ cents: z.number().default(0) }),
});
const Ping = defineService<void>("ping");

export async function services({ services: { serve, connect } }: Network, error: unknown): Promise<void> {
  serve(Quote, async (request, { from }) => {
    same<typeof request, { item: string; count: number }>(true);
    same<typeof from.id, PeerId>(true);
    return { cents: request.count };
  });
  // @ts-expect-error the reply has the wrong type
  serve(Quote, () => ({ cents: "400" }));
  // @ts-expect-error the reply is missing
  serve(Quote, () => {});

  serve(When, () => "2020-01-01");
  // @ts-expect-error the handler returns the schema's input
  serve(When, () => new Date());
  const date = await connect(When).call(null);
  same<typeof date, Date>(true);
  serve(Explicit, () => ({ cents: 1 }));
  // @ts-expect-error the reply has the wrong type
  serve(Explicit, () => "1");

  const quotes = connect(Quote);
  const reply = await quotes.call({ item: "tea" });
  same<typeof reply, { cents: number }>(true);
  // @ts-expect-error `item` is missing
  await quotes.call({ count: 1 });
  // @ts-expect-error `to` is a peer id
  await quotes.call({ item: "tea" }, { to: "ada" });
  await quotes.when.online({ minimumOf: 2, tags: "eu" });
  await connect(Ping).call();

  if (MosaikError.is(error, "no-reply", "call-failed")) await quotes.call({ item: "tea" }, { to: error.details.peer });
  if (MosaikError.is(error, "no-server")) same<typeof error.details.reason, "none" | "busy" | "not-allowed">(true);
}
