import { asList, type Ticket, TicketObjection } from "../discovery/index.ts";
import { badOption, checkFields, type Options, runningEnv, withTimeout } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import type { JsonAnswer } from "./host/https.ts";
import { type Pod, readPod } from "./host/kubernetes-pod.ts";
import { audienceOf, decodeJwt, jwtTicket } from "./jwt/index.ts";
import { checkDuration, fieldAt } from "./validation-helpers.ts";

const EXPIRES_IN_MS = 3_600_000;
/** The API server rejects a shorter lifetime. */
const EXPIRES_IN_MS_MIN = 600_000;
const REQUEST_MS_MAX = 5_000;
const ACCOUNT_SUBJECT = /^system:serviceaccount:([a-z0-9][a-z0-9-]*):([a-z0-9][a-z0-9.-]*)$/;

/**
 * Requests a token for the pod's service account, with `mosaik:<peer-id>` as its only audience, so it is useless to
 * other peers and grants no access to the API server. The account needs permission to create `serviceaccounts/token`
 * for itself. `jwtValidator` validates the ticket.
 *
 * @throws `bad-option`
 */
export function kubernetesTicket(
  options: Options<{
    /** At least ten minutes. Default one hour. The cluster may shorten it. */
    expiresInMs: number;
  }> = {},
): (self: PeerId) => Promise<Ticket> {
  if (typeof options === "string")
    throw badOption("tickets", "got the function `kubernetesTicket` itself; call it: `kubernetesTicket()`");
  checkFields(options, "options", ["expiresInMs"]);
  const expiresInMs = checkDuration("expiresInMs", options.expiresInMs ?? EXPIRES_IN_MS, EXPIRES_IN_MS_MIN);
  return async (self) => {
    const pod = readPod();
    const [, namespace, account] = ACCOUNT_SUBJECT.exec(`${pod.claims["sub"]}`) ?? [];
    if (namespace === undefined) throw new TicketObjection("the pod's token does not identify a service account");
    const answer = await withTimeout(runningEnv(), { timeoutMs: REQUEST_MS_MAX }, (signal) =>
      pod.ask(`/api/v1/namespaces/${namespace}/serviceaccounts/${account}/token`, {
        body: tokenRequest(pod, self, expiresInMs),
        signal,
        // Otherwise an application that awaits its first ticket has nothing else open, and would exit.
        holdsProcess: true,
      }),
    );
    checkStatus(answer, `${namespace}/${account}`);
    return ticketOf(answer, self);
  };
}

function tokenRequest({ claims }: Pod, self: PeerId, expiresInMs: number): object {
  const [name, uid] = ["name", "uid"].map((field) => fieldAt(claims, "kubernetes.io", "pod", field));
  return {
    apiVersion: "authentication.k8s.io/v1",
    kind: "TokenRequest",
    spec: {
      audiences: [audienceOf(self)],
      expirationSeconds: Math.ceil(expiresInMs / 1_000),
      // A bound token identifies its pod, so rules can check for it.
      boundObjectRef: name === undefined ? undefined : { apiVersion: "v1", kind: "Pod", name, uid },
    },
  };
}

function checkStatus({ status }: JsonAnswer, account: string): void {
  if (status === 200 || status === 201) return;
  const advice: Readonly<Record<number, string>> = {
    401: "the API server rejected the pod's token",
    403: "bind a Role to the service account that allows `create` on its `serviceaccounts/token`",
    404: "the service account or the pod no longer exists",
  };
  const more = advice[status] === undefined ? "" : `; ${advice[status]}`;
  throw new TicketObjection(`Kubernetes did not issue a token for ${account} (status ${status})${more}`);
}

/** Every member will see the token, so a token with any additional audience is rejected. */
function ticketOf({ body }: JsonAnswer, self: PeerId): Ticket {
  let ticket: Ticket;
  try {
    ticket = jwtTicket(fieldAt(body, "status", "token") as string);
  } catch (cause) {
    throw new TicketObjection("Kubernetes did not return a token that is bound to this peer", { cause });
  }
  const audiences = asList(decodeJwt(ticket.data).claims["aud"]);
  if (audiences.length === 1 && audiences[0] === audienceOf(self)) return ticket;
  throw new TicketObjection("Kubernetes returned a token with other audiences, which is not safe to share with peers");
}
