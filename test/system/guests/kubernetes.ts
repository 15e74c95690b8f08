// The shipped manifests on a real kubelet, with the cluster's DNS and Services.
import { equal, match } from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { RecordingClient } from "./client.ts";
import { Guest, PATIENCE_MS } from "./guest.ts";
import { HOST_ADDRESS } from "./images.ts";
import { addressOf, Cluster, isReady } from "./kubernetes/cluster.ts";
import { BUCKET_PORT, bucketVariables, startControlPlane } from "./kubernetes/control-plane.ts";
import { addNode, pathOfVolume, startNode, storageObjects } from "./kubernetes/node.ts";
import type { Part, Trial } from "./part.ts";

/** The exit code of a container that SIGTERM has ended. After its grace period, it would be 137. */
const TERMINATED = 143;

interface Stage extends Trial {
  readonly guest: Guest;
  readonly cluster: Cluster;
  readonly client: RecordingClient;
}

export const kubernetes: Part = {
  prepare: (folder) => addNode(join(folder, "kit")),

  async run(trial) {
    // The scheduler needs room for the memory limits of five pods.
    const booted = Guest.start(trial.folder, { countsInstructions: true, memoryMiB: 8192 });
    const kubeconfig = await startControlPlane(join(trial.folder, "control-plane"));
    await using guest = await booted;
    const cluster = await Cluster.connect(trial.project, kubeconfig);
    await trial.must("the node joins a cluster that enforces the restricted Pod Security Standard", async () => {
      await startNode(guest, kubeconfig);
      await cluster.run(`kubectl label namespace default pod-security.kubernetes.io/enforce=restricted
        echo '${JSON.stringify(storageObjects())}' | kubectl apply -f -`);
      await cluster.until("kubectl wait --for=condition=Ready node/host-1");
    });
    const stage = { ...trial, guest, cluster, client: new RecordingClient() };
    await statefulSet(stage);
    await backups(stage);
    await oneProcess(stage);
    await deployment({ ...stage, client: new RecordingClient() });
    await autoscaled({ ...stage, client: new RecordingClient() });
    await servers(stage);
  },
};

async function statefulSet(stage: Stage): Promise<void> {
  const { check, must, guest, cluster } = stage;
  await must("orders.yaml forms a group", async () => {
    await cluster.runManual("kubernetes.md", "kubectl rollout status");
    await verifyAndWrite(stage, "orders", 3);
  });
  await check("a rolling restart fails no request", () =>
    writeDuring(
      stage,
      "orders",
      3,
      "kubectl rollout restart statefulset/orders; kubectl rollout status statefulset/orders",
    ),
  );
  await check("a deleted pod fails no request", () => writeDuring(stage, "orders", 3, "kubectl delete pod orders-0"));
  await check("scaling to five and back fails no request", async () => {
    for (const count of [5, 3]) await writeDuring(stage, "orders", count, scaleTo(count));
  });
  await check("SIGTERM ends a pod that starts", async () => {
    const volume = await cluster.run("kubectl get pvc data-orders-3 --output=jsonpath={.spec.volumeName}");
    // The start waits for the node's identity from this pipe, which nobody writes to.
    await guest.run(`cd ${pathOfVolume(volume)}; rm identity; mkfifo -m 666 identity`);
    await cluster.run(scaleTo(4));
    await cluster.untilPod("orders-3", ({ status }) => status.containerStatuses?.[0]?.state.running);
    const { status } = await cluster.endOf("orders-3", scaleTo(3));
    equal(status.containerStatuses?.[0]?.state.terminated?.exitCode, TERMINATED);
  });
  await cluster.run("kubectl delete pvc data-orders-3 data-orders-4 --ignore-not-found");
  await check("without a quorum, a pod is live but not ready, until the others return", async () => {
    await cluster.run(scaleTo(1));
    const pod = await cluster.untilPod("orders-0", (one) => !isReady(one));
    await cluster.run("kubectl wait --for=delete pod/orders-1 pod/orders-2 --timeout=10m");
    equal((await fetch(`http://${addressOf(pod)}/livez`)).status, 200);
    await cluster.run(scaleTo(3));
    await verifyAndWrite(stage, "orders", 3);
  });
}

async function backups(stage: Stage): Promise<void> {
  const { check, must, cluster, client } = stage;
  await useBucket(stage, BUCKET_PORT);
  await must("continuous-backup.yaml stores a backup, and a last one when it stops", async () => {
    await cluster.runManual("backup.md", "kubectl create secret generic backup");
    await cluster.until("kubectl logs deployment/orders-backup | grep stored");
    await verifyAndWrite(stage, "orders", 3);
    const printed = await cluster.run(`kubectl logs --follow deployment/orders-backup |
      { read -r; kubectl scale deployment/orders-backup --replicas=0; cat; }`);
    match(printed, /the last backup before stopping is complete/);
  });
  const backedUp = client.count;
  await check("the manual's script restores that backup", async () => {
    await verifyAndWrite(stage, "orders", 3);
    await cluster.run('mosaik restore --all "$BACKUP_URL" --into saved');
    await cluster.runManual("kubernetes.md", "mount_volume");
    client.rollBackTo(backedUp);
    await verifyAndWrite(stage, "orders", 3);
  });
  await cluster.run("kubectl delete -f examples/kubernetes/orders.yaml --cascade=foreground; kubectl delete pvc --all");
  client.rollBackTo(backedUp);
}

async function oneProcess(stage: Stage): Promise<void> {
  const { check, cluster } = stage;
  await check("one-process.yaml: SIGTERM ends a restore, and the service does not start", async () => {
    const silentBucket = createServer((socket) => socket.on("error", () => {})).listen(BUCKET_PORT + 1, HOST_ADDRESS);
    const asked = once(silentBucket, "connection", { signal: AbortSignal.timeout(PATIENCE_MS) });
    await useBucket(stage, BUCKET_PORT + 1);
    await cluster.run(`kubectl delete secret backup; kubectl create secret generic backup --from-env-file=backup.env
      kubectl apply -f examples/kubernetes/one-process.yaml`);
    await asked;
    const { status } = await cluster.endOf("orders-0", scaleTo(0));
    equal(status.initContainerStatuses?.[0]?.state.terminated?.exitCode, TERMINATED);
    equal(status.containerStatuses?.[0]?.containerID, undefined);
  });
  await check("one-process.yaml restores the last backup to a new volume", async () => {
    await useBucket(stage, BUCKET_PORT);
    await cluster.run("kubectl delete secret mosaik backup");
    await cluster.runManual("one-process.md", "kubectl apply");
    await verifyAndWrite(stage, "orders", 1);
  });
  await cluster.run("kubectl delete deployment/orders-backup statefulset/orders");
}

async function deployment(stage: Stage): Promise<void> {
  const { check, must, cluster } = stage;
  await must("visits.yaml forms a group in memory", async () => {
    await cluster.run("kubectl apply -f examples/kubernetes/visits.yaml");
    await verifyAndWrite(stage, "visits", 3);
  });
  await check("its rolling update keeps every write, and fails no request", () =>
    writeDuring(
      stage,
      "visits",
      3,
      "kubectl rollout restart deployment/visits; kubectl rollout status deployment/visits",
    ),
  );
  await cluster.run("kubectl delete -f examples/kubernetes/visits.yaml --cascade=foreground");
}

/** The cluster has no metrics server, so the autoscaler only keeps its minimum. */
async function autoscaled(stage: Stage): Promise<void> {
  const { check, cluster } = stage;
  await check("checkout.yaml forms a group", async () => {
    // The guest's one CPU is too small for three of the manifest's requests.
    await cluster.run("sed 's/cpu: 500m/cpu: 300m/' examples/kubernetes/checkout.yaml | kubectl apply -f -");
    await verifyAndWrite(stage, "checkout", 3);
    await cluster.run("kubectl delete -f examples/kubernetes/checkout.yaml --cascade=foreground");
  });
}

async function servers({ check, cluster }: Stage): Promise<void> {
  await check("three servers accept the manual's token, and keep every write through a rolling restart", async () => {
    await cluster.run("kubectl delete secret mosaik");
    await cluster.runManual("serve.md", "kubectl apply");
    const token = await cluster.run("kubectl get secret mosaik --output=jsonpath={.data.token} | base64 --decode");
    const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
    const body = JSON.stringify({ calls: [["stock", "increment", "tea"]] });
    let count = 0;
    const writeToEach = async (): Promise<void> => {
      for (const address of await cluster.untilReady("shop", 3)) {
        const reply = await fetch(`http://${address}/`, { method: "POST", headers, body });
        match(await reply.text(), new RegExp(`"result":${++count}\\b`));
      }
    };
    await writeToEach();
    await cluster.run("kubectl rollout restart statefulset/shop; kubectl rollout status statefulset/shop");
    await writeToEach();
  });
}

const scaleTo = (count: number): string => `kubectl scale statefulset/orders --replicas=${count}`;

async function verifyAndWrite({ cluster, client }: Stage, app: string, podCount: number): Promise<void> {
  const addresses = await cluster.untilReady(app, podCount);
  await client.verify(...addresses);
  for (const address of addresses) await client.write(address);
}

/** Writes through the app's Service until the script has left it with `podCount` ready pods. */
async function writeDuring(stage: Stage, app: string, podCount: number, script: string): Promise<void> {
  const { cluster, client } = stage;
  const service = await cluster.addressOfService(`${app}-http`);
  await client.verify(service);
  await client.writeDuring([service], () => cluster.run(script).then(() => cluster.untilReady(app, podCount)));
  await verifyAndWrite(stage, app, podCount);
}

async function useBucket({ project, guest }: Stage, port: number): Promise<void> {
  const lines = Object.entries(bucketVariables(port)).map(([name, value]) => `${name}=${value}\n`);
  writeFileSync(join(project, "backup.env"), lines.join(""));
  // The guest's clock falls behind, and a bucket rejects a request that seems old.
  await guest.run(`date --set=@${Math.ceil(Date.now() / 1_000)}`);
}
