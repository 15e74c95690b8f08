// An operator's shell, with `kubectl` and `mosaik`, in the project's folder on the host.
import { equal, ok } from "node:assert/strict";
import { dirname, join } from "node:path";
import { run } from "../../../compat/package/run.ts";
import { eventually } from "../../namespaces/eventually.ts";
import { PATIENCE_MS } from "../guest.ts";
import { commandsOf } from "../shipped.ts";
import { bucketVariables, kubernetesPrograms } from "./control-plane.ts";

interface ContainerStatus {
  readonly ready: boolean;
  readonly restartCount: number;
  readonly containerID?: string;
  readonly state: { readonly running?: object; readonly terminated?: { readonly exitCode: number } };
}

export interface Pod {
  readonly metadata: { readonly name: string; readonly deletionTimestamp?: string };
  readonly status: {
    readonly phase: string;
    readonly podIP?: string;
    readonly containerStatuses?: readonly ContainerStatus[];
    readonly initContainerStatuses?: readonly ContainerStatus[];
  };
}

export class Cluster {
  readonly #project: string;
  readonly #env: NodeJS.ProcessEnv;

  private constructor(project: string, env: NodeJS.ProcessEnv) {
    this.#project = project;
    this.#env = env;
  }

  static async connect(project: string, kubeconfig: string): Promise<Cluster> {
    const PATH = [await kubernetesPrograms(), join(project, "node_modules", ".bin"), process.env["PATH"]].join(":");
    const kubectl = { KUBECONFIG: kubeconfig, KUBECACHEDIR: join(dirname(kubeconfig), "cache"), NO_PROXY: "*" };
    return new Cluster(project, { PATH, ...kubectl, ...bucketVariables() });
  }

  /** Returns a Bash script's trimmed output. @throws if one of its commands fails */
  async run(script: string): Promise<string> {
    return (await run(this.#project, "bash", ["-e", "-o", "pipefail", "-c", script], this.#env)).stdout.trim();
  }

  runManual(page: string, text: string): Promise<string> {
    return this.run(commandsOf(this.#project, `operating/${page}`, text));
  }

  until(script: string): Promise<string> {
    return patiently(() => this.run(script));
  }

  /** Waits until `check` accepts the pod, and returns it. */
  untilPod(name: string, check: (pod: Pod) => unknown): Promise<Pod> {
    return patiently(async () => {
      const pod: Pod = JSON.parse(await this.run(`kubectl get pod ${name} --output=json`));
      ok(check(pod), JSON.stringify(pod.status));
      return pod;
    });
  }

  /** Waits until an app has exactly `count` pods, which are all ready, and returns their HTTP addresses. @throws if one has been restarted */
  async untilReady(app: string, count: number): Promise<readonly string[]> {
    const pods = await patiently(async () => {
      const { items }: { items: Pod[] } = JSON.parse(await this.run(`kubectl get pods -l app=${app} --output=json`));
      equal(items.length, count);
      for (const pod of items) ok(isReady(pod), `${pod.metadata.name} is not ready: ${JSON.stringify(pod.status)}`);
      return items;
    });
    for (const { metadata, status } of pods)
      equal(status.containerStatuses?.[0]?.restartCount, 0, `${metadata.name} was restarted`);
    return pods.map(addressOf);
  }

  async addressOfService(name: string): Promise<string> {
    return `${await this.run(`kubectl get service ${name} --output=jsonpath={.spec.clusterIP}`)}:80`;
  }

  /** Runs a script that deletes the pod, and returns the pod's last state, which a finalizer keeps until it has been read. */
  async endOf(name: string, deletion: string): Promise<Pod> {
    const finalize = (list: string): string =>
      `kubectl patch pod ${name} --type=merge --patch '{"metadata":{"finalizers":${list}}}'`;
    await this.run(`${finalize('["test.example/keep"]')}; ${deletion}`);
    const pod = await this.untilPod(name, ({ status }) => ["Succeeded", "Failed"].includes(status.phase));
    await this.run(finalize("null"));
    return pod;
  }
}

export const isReady = ({ metadata, status }: Pod): boolean =>
  metadata.deletionTimestamp === undefined && status.containerStatuses?.[0]?.ready === true;

export const addressOf = ({ status }: Pod): string => `${status.podIP}:8080`;

const patiently = <T>(check: () => Promise<T>): Promise<T> => eventually(check, PATIENCE_MS, 2_000);
