import type { NetworkGate } from "../../discovery/index.ts";
import type { PeerId, Secret } from "../../identity/index.ts";
import type { CountingEndpoint } from "../../transport/index.ts";
import { INSPECTION_PROTOCOL } from "../frames.ts";
import type { AdmissionReport, PeerReport, RotationReport } from "../node-report-schema.ts";

/** Peers in each list of a report. */
const LISTED_MAX = 64;
const COMPARED = new Uint8Array(32);

export type SecretsOfEndpoint = Pick<CountingEndpoint, "secrets" | "peersWithoutFirstSecret" | "links">;

/**
 * Linked peers that have not proved the first secret. Inspectors are left out: the end of a rotation need not wait for
 * them.
 */
export function peersWithoutFirstSecret({ peersWithoutFirstSecret: all, links }: SecretsOfEndpoint): readonly PeerId[] {
  if (all.length === 0) return all;
  const ofPeers = [...links].filter(({ protocol }) => protocol !== INSPECTION_PROTOCOL);
  const peers = new Set(ofPeers.map(({ remoteId }) => remoteId));
  return all.filter((id) => peers.has(id));
}

/** Tracks the order in which a node got its secrets, because the order of its list does not show which one is new. */
export class SecretHistory {
  readonly #endpoint: SecretsOfEndpoint;
  readonly #selfId: PeerId;
  #secrets: readonly Secret[] = [];
  /** For each secret, the number of the list that first had it. */
  #generations: readonly number[] = [];
  #generation = 0;

  constructor(endpoint: SecretsOfEndpoint, selfId: PeerId) {
    this.#endpoint = endpoint;
    this.#selfId = selfId;
    this.record();
  }

  /** Looks at the secrets of the endpoint. */
  record(): void {
    const { secrets } = this.#endpoint;
    if (secrets === this.#secrets) return;
    this.#generation++;
    this.#generations = secrets.map((secret) => {
      const proof = secret.prove(this.#selfId, COMPARED);
      const at = this.#secrets.findIndex((known) => known.verify(this.#selfId, COMPARED, proof));
      return this.#generations[at] ?? this.#generation;
    });
    this.#secrets = secrets;
  }

  /** Nothing in the report is computed from a secret. Undefined unless the node has several secrets. */
  report(inspector: PeerId): RotationReport | undefined {
    this.record();
    const [first = 0, ...others] = this.#generations;
    if (others.length === 0) return undefined;
    const newest = Math.max(...others);
    return {
      secrets: this.#secrets.length,
      first: first === newest ? "unknown" : first > newest ? "new" : "old",
      isFirstProved: !this.#endpoint.peersWithoutFirstSecret.includes(inspector),
      peersWithoutFirst: peersWithoutFirstSecret(this.#endpoint).slice(0, LISTED_MAX),
    };
  }
}

export type ReportedAdmission = Pick<NetworkGate, "isRequired" | "verdictOf" | "hidden">;

/** Undefined without a rule. */
export function reportAdmission(admission: ReportedAdmission): AdmissionReport | undefined {
  if (!admission.isRequired) return undefined;
  const notAdmitted = admission.hidden.slice(0, LISTED_MAX).map(({ id, name }) => {
    const verdict = admission.verdictOf(id);
    const reason =
      verdict === undefined || verdict.type === "admitted" ? "it has not been validated yet" : verdict.reason;
    return { id, name, isUndecided: verdict?.type !== "refused", reason };
  });
  return { notAdmitted };
}

/** By what this node admits a peer. Undefined if it does not, or has no rule. */
export function admittedBy(admission: ReportedAdmission, id: PeerId): PeerReport["admitted"] {
  const verdict = admission.verdictOf(id);
  if (verdict?.type !== "admitted") return undefined;
  return { by: verdict.by, untilMs: Number.isFinite(verdict.untilMs) ? verdict.untilMs : undefined };
}
