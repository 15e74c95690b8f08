// The programs that run natively next to the guest: Kubernetes' control plane, the cluster's DNS, and a bucket for backups.
import { spawn } from "node:child_process";
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { mkdirSync, openSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../../../compat/package/run.ts";
import { eventually } from "../../namespaces/eventually.ts";
import { PATIENCE_MS } from "../guest.ts";
import { condaPrograms, HOST_ADDRESS } from "../images.ts";

export const POD_NETWORK = "10.89.0.0/24";
export const SERVICE_NETWORK = "10.90.0.0/24";
export const BUCKET_PORT = 9000;

const COMMANDS = {
  etcd: "--data-dir etcd --unsafe-no-fsync --log-level error",
  "kube-apiserver": `--etcd-servers http://127.0.0.1:2379 --bind-address ${HOST_ADDRESS} --advertise-address ${HOST_ADDRESS} --cert-dir .
    --token-auth-file tokens.csv --service-cluster-ip-range ${SERVICE_NETWORK} --kubelet-preferred-address-types InternalIP
    --service-account-key-file accounts.key --service-account-signing-key-file accounts.key --service-account-issuer https://cluster.invalid`,
  // The guest's clock is slow, so its heartbeats are rare.
  "kube-controller-manager": `--kubeconfig config --leader-elect=false --secure-port 0 --root-ca-file apiserver.crt
    --service-account-private-key-file accounts.key --node-monitor-grace-period 2h --node-startup-grace-period 2h`,
  "kube-scheduler": "--kubeconfig config --leader-elect=false --secure-port 0",
  coredns: "-conf Corefile",
  rclone: `serve s3 --config /dev/null --addr ${HOST_ADDRESS}:${BUCKET_PORT} --auth-key test,only-for-this-test buckets`,
};

/** Answers last for 30 seconds, as in a cluster from kubeadm. */
const COREFILE = `.:53 {
  bind ${HOST_ADDRESS}
  errors
  kubernetes cluster.local in-addr.arpa ip6.arpa {
    kubeconfig config test
    ttl 30
  }
  cache 30
  loadbalance
}
`;

/** The folder with the programs of the control plane and of the node. */
export async function kubernetesPrograms(): Promise<string> {
  const packages = ["kubernetes-server", "kubernetes-node", "kubernetes-client", "etcd", "coredns", "rclone"];
  return join(await condaPrograms(...packages), "bin");
}

/** The variables of `backup.env`. */
export const bucketVariables = (port = BUCKET_PORT): Record<string, string> => ({
  BACKUP_URL: "s3://bucket/shop",
  MOSAIK_S3_ACCESS_KEY_ID: "test",
  MOSAIK_S3_SECRET_ACCESS_KEY: "only-for-this-test",
  MOSAIK_S3_ENDPOINT_URL: `http://${HOST_ADDRESS}:${port}`,
});

/**
 * The programs end with the part's namespaces.
 *
 * @param folder - a new one, for their data and logs
 * @returns the path of the administrator's kubeconfig
 */
export async function startControlPlane(folder: string): Promise<string> {
  const programs = await kubernetesPrograms();
  const start = (name: keyof typeof COMMANDS): void => {
    const log = openSync(join(folder, `${name}.log`), "w");
    spawn(join(programs, name), COMMANDS[name].split(/\s+/), { cwd: folder, env: {}, stdio: ["ignore", log, log] });
  };
  const token = randomUUID();
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const config = {
    apiVersion: "v1",
    kind: "Config",
    "current-context": "test",
    contexts: [{ name: "test", context: { cluster: "test", user: "test" } }],
    clusters: [{ name: "test", cluster: { server: `https://${HOST_ADDRESS}:6443`, "insecure-skip-tls-verify": true } }],
    users: [{ name: "test", user: { token } }],
  };
  mkdirSync(join(folder, "buckets", "bucket"), { recursive: true });
  writeFileSync(join(folder, "config"), JSON.stringify(config));
  writeFileSync(join(folder, "tokens.csv"), `${token},admin,admin,system:masters\n`);
  writeFileSync(join(folder, "accounts.key"), privateKey.export({ type: "pkcs1", format: "pem" }));
  writeFileSync(join(folder, "Corefile"), COREFILE);
  start("etcd");
  start("kube-apiserver");
  const probe = "--kubeconfig config --cache-dir cache get --raw /readyz".split(" ");
  await eventually(() => run(folder, join(programs, "kubectl"), probe, { NO_PROXY: "*" }), PATIENCE_MS, 2_000);
  for (const name of ["kube-controller-manager", "kube-scheduler", "coredns", "rclone"] as const) start(name);
  return join(folder, "config");
}
