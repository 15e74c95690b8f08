// A stand-in for the API server of Kubernetes, after its reference: TokenRequest (authentication.k8s.io/v1), and the discovery of the issuer of service
// accounts. It has no other resource.
import { randomUUID } from "node:crypto";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { Certificate, replaceFile } from "../../support/access/authority.ts";
import { LoopbackServer, type Reply, type SeenRequest } from "./loopback-server.ts";
import { SigningKeys } from "./signing-keys.ts";

export const CLUSTER_ISSUER = "https://kubernetes.default.svc.cluster.local";
export const ACCOUNT_FOLDER = "/var/run/secrets/kubernetes.io/serviceaccount";
const SECONDS_MIN = 600;

/** A pod, with the folder that stands for its `ACCOUNT_FOLDER`. */
export interface StandInPod {
  readonly namespace: string;
  readonly account: string;
  readonly name: string;
  readonly uid: string;
  readonly folder: string;
  /** Whether a Role lets its account create tokens of itself. */
  hasRole: boolean;
  /** The only token of the pod that the server accepts. */
  token: string;
}

interface TokenSpec {
  readonly audiences?: string[];
  readonly expirationSeconds?: number;
  readonly boundObjectRef?: { readonly kind?: string; readonly name?: string; readonly uid?: string };
}

export class KubernetesApi extends LoopbackServer {
  readonly keys = new SigningKeys("RS256");
  /** As `--service-account-max-token-expiration`. It may be far below what a real server allows, so that tests see a renewal. */
  secondsMax = 86_400;
  /** A real server names its outer address here, which pods often cannot reach. */
  keysUrl = "https://outer-address.invalid:6443/openid/v1/jwks";
  readonly #pods: StandInPod[] = [];

  private constructor(
    readonly issuer: string,
    readonly ca: Certificate,
    certificate: Certificate,
  ) {
    super(certificate);
  }

  static async start(issuer = CLUSTER_ISSUER, authority?: Certificate): Promise<KubernetesApi> {
    const ca = authority ?? (await Certificate.root("kubernetes"));
    return new KubernetesApi(issuer, ca, await ca.leaf("kube-apiserver", { names: ["127.0.0.1"] })).listen();
  }

  /** What Kubernetes puts into the environment of each pod. */
  get env(): Record<string, string> {
    return { KUBERNETES_SERVICE_HOST: "127.0.0.1", KUBERNETES_SERVICE_PORT: `${this.port}` };
  }

  /** Writes the pod's files into a new folder below `parent`. */
  async addPod(parent: string, namespace: string, account: string): Promise<StandInPod> {
    const uid = randomUUID();
    const name = `${account}-${this.#pods.length}`;
    const pod = { namespace, account, name, uid, folder: join(parent, uid), hasRole: true, token: "" };
    this.#pods.push(pod);
    mkdirSync(pod.folder);
    replaceFile(join(pod.folder, "ca.crt"), this.ca.pem);
    replaceFile(join(pod.folder, "namespace"), namespace);
    await this.replaceToken(pod);
    return pod;
  }

  /** Replaces the pod's token, as the kubelet does. The former token has expired from then on. */
  async replaceToken(pod: StandInPod): Promise<void> {
    pod.token = await this.token(pod, { audiences: [this.issuer], boundObjectRef: pod }, 3_600);
    replaceFile(join(pod.folder, "token"), pod.token);
  }

  token({ namespace, account, name, uid }: StandInPod, spec: TokenSpec, seconds: number): Promise<string> {
    const now = Math.floor(Date.now() / 1_000);
    const pod = spec.boundObjectRef === undefined ? {} : { pod: { name, uid } };
    return this.keys.sign({
      ...{
        iss: this.issuer,
        sub: `system:serviceaccount:${namespace}:${account}`,
        aud: spec.audiences ?? [this.issuer],
      },
      ...{ iat: now, nbf: now, exp: now + seconds, jti: randomUUID() },
      "kubernetes.io": { namespace, ...pod, serviceaccount: { name: account, uid: `uid-of-${account}` } },
    });
  }

  protected override async reply({ method, path, authorization, body }: SeenRequest): Promise<Reply> {
    const pod = this.#pods.find(({ token }) => authorization === `Bearer ${token}`);
    if (pod === undefined) return failure(401, "Unauthorized");
    if (path === "/.well-known/openid-configuration") return { body: { issuer: this.issuer, jwks_uri: this.keysUrl } };
    if (path === "/openid/v1/jwks") return { body: this.keys.jwks };
    const isOwn =
      method === "POST" && path === `/api/v1/namespaces/${pod.namespace}/serviceaccounts/${pod.account}/token`;
    if (!isOwn || !pod.hasRole) return failure(403, "Forbidden");
    const { apiVersion, kind, spec } = JSON.parse(body) as { apiVersion: string; kind: string; spec: TokenSpec };
    const { expirationSeconds = 3_600, boundObjectRef: bound } = spec;
    if (apiVersion !== "authentication.k8s.io/v1" || kind !== "TokenRequest") return failure(400, "BadRequest");
    if (!Number.isInteger(expirationSeconds) || expirationSeconds < SECONDS_MIN) return failure(422, "Invalid");
    if (bound !== undefined && (bound.kind !== "Pod" || bound.name !== pod.name)) return failure(404, "NotFound");
    if (bound?.uid !== undefined && bound.uid !== pod.uid) return failure(409, "Conflict");
    const seconds = Math.min(expirationSeconds, this.secondsMax);
    const expirationTimestamp = new Date(Date.now() + seconds * 1_000).toISOString();
    return {
      status: 201,
      body: { apiVersion, kind, spec, status: { token: await this.token(pod, spec, seconds), expirationTimestamp } },
    };
  }
}

function failure(code: number, reason: string): Reply {
  return { status: code, body: { apiVersion: "v1", kind: "Status", status: "Failure", reason, code } };
}
