// What the compiler must infer for a client, and what it must reject. Checked by tsc; nothing here runs.
import type * as remote from "../../../src/client/index.ts";
import type * as kinds from "../../features/client/setup.ts";
import type { Counter } from "../../support/groups/nodes.ts";

type Equal<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
function same<A, B>(_proof: Equal<A, B>): void {}

export async function clients(client: remote.Client, { Log, Jobs, Mode, Owner, Things }: typeof kinds): Promise<void> {
  const stock = client.collection<typeof kinds.Stock>("stock");
  const [log, jobs, mode] = [client.collection(Log), client.collection(Jobs), client.collection(Mode)];
  same<typeof stock, remote.RemoteMap<string, number>>(true);
  same<typeof log, remote.RemoteList<string>>(true);
  same<typeof mode, remote.RemoteCell<string>>(true);
  same<ReturnType<typeof stock.size>, Promise<number>>(true);
  // @ts-expect-error the values are numbers
  await stock.set("tea", "many");
  // @ts-expect-error the values are not numbers
  await client.collection(Things).increment("tea");
  // @ts-expect-error it can be written only once
  await client.collection(Owner).delete();
  // @ts-expect-error only a member has `run`
  await jobs.run("a");
  const { result } = await client.transaction((on) => {
    // @ts-expect-error only a map's `get` is tracked
    on(log).at(0);
    return on(stock).get("tea");
  });
  same<typeof result, number | undefined>(true);
  // @ts-expect-error a job cannot read
  jobs.work((job) => job.finish((on) => on(stock).get("tea")));
  jobs.work(() => {}, { onCompleted: (job) => same<typeof job.value, string>(true) });
  // @ts-expect-error there is no such command
  await client.machine<typeof Counter>("counter").execute({ divide: 2 });
}
