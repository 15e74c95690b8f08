import { Chores, importFor, LEASE, openShop } from "../../features/collections/lagging-kit.ts";
import { SESSION, serve, TOKEN } from "../../features/gateway/kit.ts";
import type { Nodes } from "../../support/groups/nodes.ts";

/** Returns the result of a `take` for a worker that runs a job, from a gateway whose member is behind. */
export async function takeWhileBehind(nodes: Nodes): Promise<object> {
  const { head, branch } = await openShop(nodes);
  const { post } = serve(branch, { token: TOKEN, collections: [Chores] });
  const take = async (seq: number, after: number) => {
    const call = ["chores", "take", { worker: "w", after, waitMs: 0, ...LEASE }];
    return (await post({ session: SESSION, seq, calls: [call] }))[0];
  };
  await head.collection(Chores).add("sweep");
  await nodes.sleep(1_000);
  const { position } = await take(1, 0);
  const imported = importFor(nodes, head);
  await nodes.sleep(1_000);
  const { result } = await take(2, position);
  await imported;
  return result;
}
