import { checkBootstrap } from "../discovery/index.ts";
import { type Logger, type OneOrMore, realEnv, silentLogger } from "../env/index.ts";
import { Identity, idOfName, secretsOf, UniqueId } from "../identity/index.ts";
import { tlsTransport } from "../transport/index.ts";
import { type BackupNode, chooseBackupNode, type GroupFilter } from "./choose-backup-node.ts";
import { CollectionReader } from "./collection-reader.ts";
import { InspectionClient } from "./inspection-client.ts";
import type { NodeSearch } from "./node-search.ts";
import { RemoteRecovery } from "./remote-recovery.ts";
import { Surveyor } from "./survey.ts";
import { TimerReader } from "./timer-reader.ts";

export interface SurveyTarget {
  /** The name of the network, as in `Network.create`. */
  readonly network: string;
  readonly secret: OneOrMore<string> | undefined;
  /** Addresses of some nodes, as in `bootstrap`. */
  readonly addresses: string;
  /** Finds further nodes, if `addresses` has `mdns` or `dht`. The caller closes it. */
  readonly search?: NodeSearch | undefined;
  readonly graceMs: number;
  readonly timeoutMs: number;
  /** `timeoutMs` was chosen by the user, so it holds for every node and every read. */
  readonly isPatient?: boolean;
  /** Receives ticket renewal failures. */
  readonly logger?: Logger;
}

export interface OpenSurvey {
  readonly surveyor: Surveyor;
  /** As `InspectionClient.present`. */
  readonly present: InspectionClient["present"];
  /** Returns a group's id, which also identifies a group whose name is hidden by a secret. */
  groupId(name: string): UniqueId;
  /**
   * @param secret - that of the group, if it has one.
   * @throws `bad-option` for a secret of wrong form
   */
  reader(group: string, secret: string | undefined): CollectionReader;
  /** @param secret - as for `reader` */
  timerReader(group: string, secret: string | undefined): TimerReader;
  /** @param secret - as for `reader` */
  recovery(group: string, secret: string | undefined): RemoteRecovery;
  /**
   * As `chooseBackupNode`.
   *
   * @param group - undefined for all groups
   */
  backup(
    group: string | undefined,
    secrets: OneOrMore<string> | undefined,
    limit: { readonly timeoutMs: number; readonly signal: AbortSignal },
    isExcepted: GroupFilter,
  ): Promise<BackupNode>;
  close(): Promise<void>;
}

/**
 * Creates an inspection client with a fresh identity, on the real network.
 *
 * @throws `bad-option` for a secret or an address of wrong form
 */
export function openSurvey(target: SurveyTarget): OpenSurvey {
  const { network, secret, addresses, search, graceMs, timeoutMs, isPatient, logger = silentLogger } = target;
  const env = realEnv();
  const identity = Identity.fromSeed(env.random.bytes(32));
  const id = UniqueId.from(network);
  const inspector = new InspectionClient({
    env,
    identity,
    transport: tlsTransport({ env, identity, listen: "127.0.0.1:0" }),
    network: id,
    secrets: secretsOf(secret),
    logger,
  });
  const hosts = checkBootstrap(addresses).flatMap((one) => ("address" in one ? [one.text] : []));
  const surveyor = new Surveyor({ env, inspector, addresses: hosts, search, graceMs, timeoutMs, isPatient });
  return {
    surveyor,
    present: (sources, tags) => inspector.present(sources, tags),
    groupId: (name) => idOfName(id, name),
    reader: (group, own) =>
      new CollectionReader(env, surveyor, idOfName(id, group), secretsOf(own)[0], isPatient ? timeoutMs : undefined),
    timerReader: (group, own) =>
      new TimerReader(env, surveyor, idOfName(id, group), secretsOf(own)[0], isPatient ? timeoutMs : undefined),
    recovery: (group, own) => new RemoteRecovery(env, surveyor, idOfName(id, group), secretsOf(own)[0]),
    backup: (group, own, limit, isExcepted) =>
      chooseBackupNode(surveyor, group === undefined ? undefined : idOfName(id, group), {
        env,
        groupSecrets: secretsOf(own),
        isExcepted,
        ...limit,
      }),
    close: () => inspector.close(),
  };
}
