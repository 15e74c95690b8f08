import { asList, type Ticket, TicketObjection } from "../discovery/index.ts";
import { badOption, checkFields, type Options, runningEnv, withTimeout } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import type { JsonAnswer } from "./host/https.ts";
import { type Pod, readPod } from "./host/pod.ts";
import { audienceOf, decodeJwt, jwtTicket } from "./jwt/index.ts";
import { checkDuration, fieldAt } from "./values.ts";

const EXPIRES_IN_MS = 3_600_000;
/** The API server refuses a shorter life. */
const EXPIRES_IN_MS_MIN = 600_000;
const REQUEST_MS_MAX = 5_000;
const ACCOUNT_SUBJECT = /^system:serviceaccount:([a-z0-9][a-z0-9-]*):([a-z0-9][a-z0-9.-]*)$/;

/**
 * Asks Kubernetes for a token of the pod's service account, whose only audience is `mosaik:<peer-id>`. So the token serves no other peer, and does not
 * open the API server. The account needs the right to create `serviceaccounts/token` of itself. `jwtValidator` checks the ticket.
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
    throw badOption("tickets", "takes the result of the call: write `kubernetesTicket()`");
  checkFields(options, "options", ["expiresInMs"]);
  const expiresInMs = checkDuration("expiresInMs", options.expiresInMs ?? EXPIRES_IN_MS, EXPIRES_IN_MS_MIN);
  return async (self) => {
    const pod = readPod();
    const [, namespace, account] = ACCOUNT_SUBJECT.exec(`${pod.claims["sub"]}`) ?? [];
    if (namespace === undefined) throw new TicketObjection("the pod's token names no service account");
    const answer = await withTimeout(runningEnv(), { timeoutMs: REQUEST_MS_MAX }, (signal) =>
      pod.ask(`/api/v1/namespaces/${namespace}/serviceaccounts/${account}/token`, {
        body: tokenRequest(pod, self, expiresInMs),
        signal,
        // A program that awaits its first ticket has nothing else open, and would end.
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
      // A bound token names its pod, which rules can ask for.
      boundObjectRef: name === undefined ? undefined : { apiVersion: "v1", kind: "Pod", name, uid },
    },
  };
}

function checkStatus({ status }: JsonAnswer, account: string): void {
  if (status === 200 || status === 201) return;
  const advice: Readonly<Record<number, string>> = {
    401: "it does not accept the pod's own token",
    403: "bind a Role to the account that may `create` its own `serviceaccounts/token`",
    404: "the account or the pod does not exist any more",
  };
  const more = advice[status] === undefined ? "" : `; ${advice[status]}`;
  throw new TicketObjection(`Kubernetes gives no token for ${account} (${status})${more}`);
}

/** Every member will see the token, so one with any further audience is not shown. */
function ticketOf({ body }: JsonAnswer, self: PeerId): Ticket {
  let ticket: Ticket;
  try {
    ticket = jwtTicket(fieldAt(body, "status", "token") as string);
  } catch (cause) {
    throw new TicketObjection("Kubernetes answered with no token that names this peer", { cause });
  }
  const audiences = asList(decodeJwt(ticket.data).claims["aud"]);
  if (audiences.length === 1 && audiences[0] === audienceOf(self)) return ticket;
  throw new TicketObjection("Kubernetes answered with a token for other audiences, which peers must not see");
}
