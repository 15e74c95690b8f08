// Makes the guest the cluster's only node, with containerd, a kubelet, kube-proxy, the images and local volumes.
import { createHash } from "node:crypto";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../../../compat/package/run.ts";
import type { Guest } from "../guest.ts";
import { baseImage, GUEST_ADDRESS, HOST_ADDRESS, systemImage } from "../images.ts";
import { kubernetesPrograms, POD_NETWORK, SERVICE_NETWORK } from "./control-plane.ts";

const APPS = ["orders", "visits", "checkout", "mosaik"];
const VOLUMES = Array.from({ length: 12 }, (_, number) => `volume-${number}`);

const CONTAINERD = `version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "registry.example/pause:1"
cni.bin_dir = "/usr/lib/cni"
containerd.runtimes.runc.runtime_type = "io.containerd.runc.v2"
containerd.runtimes.runc.options.SystemdCgroup = true`;

const ipam = { type: "host-local", subnet: POD_NETWORK, routes: [{ dst: "0.0.0.0/0" }] };
const CNI = { cniVersion: "1.0.0", name: "pods", plugins: [{ type: "bridge", bridge: "cni0", isGateway: true, ipam }] };

const KUBELET = {
  apiVersion: "kubelet.config.k8s.io/v1beta1",
  kind: "KubeletConfiguration",
  authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
  authorization: { mode: "AlwaysAllow" },
  cgroupDriver: "systemd",
  clusterDNS: [HOST_ADDRESS],
  clusterDomain: "cluster.local",
  resolvConf: "",
};

/** The files that examples/Dockerfile adds. The Compose part builds that file itself, which takes minutes in a guest. */
const APP_LAYER = `mkdir -p layer/{app,opt,usr/local/bin}; cd layer
cp -r ../../project/node_modules/mosaik opt/; cp ../../project/main.mjs app/; ln -s /opt/mosaik/dist/cli.js usr/local/bin/mosaik
install -d -o 1000 -g 1000 -m 700 backups data; chown -R 1000:1000 opt/mosaik app/main.mjs
tar -cf ../app.tar .; cd ..; rm -r layer`;

/** Adds the node's programs and `images.tar` to a part's kit. */
export async function addNode(kit: string): Promise<void> {
  const [programs, base] = await Promise.all([kubernetesPrograms(), baseImage(), systemImage()]);
  for (const name of ["kubelet", "kube-proxy"])
    cpSync(join(programs, name), join(kit, "bin", name), { dereference: true });
  const folder = join(kit, "images");
  mkdirSync(folder);
  cpSync(join(base, "base.tar"), join(folder, "base.tar"));
  await run(folder, "bash", ["-ec", APP_LAYER]);
  const describe = (names: readonly string[], layers: readonly string[], settings: object): object => {
    const digests = layers.map((layer) =>
      createHash("sha256")
        .update(readFileSync(join(folder, layer)))
        .digest("hex"),
    );
    const rootfs = { type: "layers", diff_ids: digests.map((digest) => `sha256:${digest}`) };
    const config = { Env: ["PATH=/usr/local/bin:/usr/bin:/bin"], ...settings };
    const file = `${names[0]}.json`;
    writeFileSync(join(folder, file), JSON.stringify({ architecture: "amd64", os: "linux", config, rootfs }));
    return { Config: file, RepoTags: names.map((name) => `registry.example/${name}:1`), Layers: layers };
  };
  const manifest = [
    describe(APPS, ["base.tar", "app.tar"], { User: "1000:1000", Volumes: { "/data": {} } }),
    // Like the real one, it is a pod's first process, and reaps the orphans.
    describe(["pause"], ["base.tar"], { User: "65535", Cmd: ["sh", "-c", "trap exit TERM; sleep infinity & wait"] }),
  ];
  writeFileSync(join(folder, "manifest.json"), JSON.stringify(manifest));
  await run(folder, "bash", ["-ec", "tar -cf ../images.tar *; rm -r ../images"]);
}

/** Also routes the addresses of pods and Services from the host to the guest. */
export async function startNode(guest: Guest, kubeconfig: string): Promise<void> {
  for (const network of [POD_NETWORK, SERVICE_NETWORK])
    await run("/", "ip", ["route", "add", network, "via", GUEST_ADDRESS]);
  const files = {
    "/etc/kubernetes/config": readFileSync(kubeconfig, "utf8"),
    "/etc/kubernetes/kubelet.json": JSON.stringify(KUBELET),
    "/etc/containerd/config.toml": CONTAINERD,
    "/etc/cni/net.d/pods.conflist": JSON.stringify(CNI),
  };
  const writes = Object.entries(files).map(([path, text]) => `echo '${text}' >${path}`);
  // Like a cloud's volumes, these belong to root and have a lost+found.
  await guest.run(`mkdir -p /etc/kubernetes /etc/containerd /etc/cni/net.d; ${writes.join("\n")}
    modprobe -a br_netfilter overlay loop; sysctl -q net.ipv4.ip_forward=1
    for volume in ${VOLUMES.map(pathOfVolume).join(" ")}; do
      mkdir -p $volume; mke2fs -q -t ext4 -E lazy_journal_init=1 $volume.img 1G; mount -o loop,noinit_itable $volume.img $volume
    done
    systemctl start containerd; ctr --namespace k8s.io images import /kit/images.tar
    cd /etc/kubernetes
    systemd-run --same-dir --unit kubelet /kit/bin/kubelet --kubeconfig config --config kubelet.json --node-ip ${GUEST_ADDRESS}
    systemd-run --same-dir --unit kube-proxy /kit/bin/kube-proxy --kubeconfig config --proxy-mode nftables --cluster-cidr ${POD_NETWORK}`);
}

export const pathOfVolume = (name: string): string => `/volumes/${name}`;

/** The default storage class and its volumes, for `kubectl apply`. */
export function storageObjects(): object {
  const storageClass = {
    apiVersion: "storage.k8s.io/v1",
    kind: "StorageClass",
    metadata: { name: "local", annotations: { "storageclass.kubernetes.io/is-default-class": "true" } },
    provisioner: "kubernetes.io/no-provisioner",
  };
  const anyNode = { matchExpressions: [{ key: "kubernetes.io/hostname", operator: "Exists" }] };
  const volumes = VOLUMES.map((name) => ({
    apiVersion: "v1",
    kind: "PersistentVolume",
    metadata: { name },
    spec: {
      storageClassName: "local",
      capacity: { storage: "1Gi" },
      accessModes: ["ReadWriteOnce"],
      local: { path: pathOfVolume(name) },
      nodeAffinity: { required: { nodeSelectorTerms: [anyNode] } },
    },
  }));
  return { apiVersion: "v1", kind: "List", items: [storageClass, ...volumes] };
}
