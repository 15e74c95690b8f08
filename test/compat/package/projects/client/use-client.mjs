/** Uses a watch, a lock, a transaction and a worker. Returns "1 1 sent". */
export async function useClient(client, key) {
  const [stock, jobs] = [client.collection("stock"), client.collection("jobs")];
  const changes = stock.watch({ prefix: key, initial: true });
  const { result } = await client
    .collection("doors")
    .run("front", (lease) => stock.update(key, (now = 0n) => now + 1n, { lease }));
  const { value: change } = await changes[Symbol.asyncIterator]().next();
  await changes.close();
  await jobs.add(new TextEncoder().encode("sent"));
  let worker;
  const bytes = await new Promise((resolve) => {
    worker = jobs.work((job) => {
      void worker.close();
      resolve(job.value);
    });
  });
  await worker.closed;
  return `${result} ${change.value} ${new TextDecoder().decode(bytes)}`;
}
