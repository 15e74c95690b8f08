import type { ReceivedReport, Survey } from "./survey.ts";

/** A rotation of the network's secret: some node has several secrets. */
export interface RotationSummary {
  /**
   * Whether the old secret can be removed now. Null if the nodes agree, and none of them knows which secret is the new
   * one.
   */
  readonly isSafe: boolean | null;
  /** The names of the nodes that hold the last step up. */
  readonly waitsFor: readonly string[];
  /** The same in one sentence. */
  readonly message: string;
}

/** Names in one clause of the sentence. */
const NAMED_MAX = 5;
const LAST_STEP = "the secret is being rotated, and the last step";

/**
 * Determines whether the last step of a rotation is safe. Null if no node has several secrets. Pure.
 *
 * Nodes send nothing derived from a secret, so secrets are compared through the one that the client proved: each node
 * reports whether that is its first one. The comparison assumes two secrets, and needs only one node that knows which
 * is new.
 */
export function summarizeRotation(survey: Survey, nameOf: (id: string) => string): RotationSummary | null {
  const { reports } = survey;
  if (reports.every(({ rotation }) => rotation === undefined)) return null;
  if (reports.some(({ acceptsFirstSecret }) => acceptsFirstSecret !== undefined))
    return summarizeAcceptance(survey, nameOf);
  const isOursNew = isInspectorsSecretNew(reports);
  const isAgreed = new Set(reports.map(prefersOurs)).size === 1;
  const prefersNew = (report: ReceivedReport): boolean => {
    const first = report.rotation?.first ?? "unknown";
    if (first !== "unknown") return first === "new";
    return isOursNew === undefined ? isAgreed || prefersOurs(report) : prefersOurs(report) === isOursNew;
  };
  const ahead = reports.filter(prefersNew);
  const lacking = new Set<string>(ahead.flatMap(({ rotation }) => rotation?.peersWithoutFirst ?? []));
  const behind = reports.filter((report) => !prefersNew(report)).map(({ id }) => id);
  const namesOf = (ids: readonly string[]): readonly string[] => ids.map(nameOf).sort();
  const others = (ids: readonly string[]): readonly string[] => namesOf(ids.filter((id) => !lacking.has(id)));
  const secret = isOursNew !== undefined ? "the new secret" : isAgreed ? "the first secret" : "this command's secret";
  const clauses: readonly Clause[] = [
    [namesOf([...lacking]), `has not proved ${secret}`, `have not proved ${secret}`],
    [others(behind), `does not prefer ${secret}`, `do not prefer ${secret}`],
    unqueriedClause(survey, others),
  ];
  return rotationOf(
    clauses.filter(([names]) => names.length > 0),
    isOursNew !== undefined,
    reports.some(prefersOurs),
  );
}

type Clause = readonly [names: readonly string[], ofOne: string, ofSeveral: string];

/**
 * Summarizes a rotation for a client with several secrets. It proves all of them, so the reports do not show which one
 * a node prefers. But the nodes prove theirs too, and the other secrets can be removed once all nodes accept the
 * client's first one.
 */
function summarizeAcceptance(survey: Survey, nameOf: (id: string) => string): RotationSummary {
  const namesOf = (ids: readonly string[]): readonly string[] => ids.map(nameOf).sort();
  const lacking = survey.reports.flatMap(({ id, acceptsFirstSecret }) => (acceptsFirstSecret === true ? [] : [id]));
  const secret = "this command's first secret";
  const all: readonly Clause[] = [
    [namesOf(lacking), `does not accept ${secret}`, `do not accept ${secret}`],
    unqueriedClause(survey, namesOf),
  ];
  const clauses = all.filter(([names]) => names.length > 0);
  if (clauses.length > 0) return notSafeYet(clauses);
  return {
    isSafe: null,
    waitsFor: [],
    message: `${LAST_STEP} is safe if ${secret} is the new one: every node accepts it`,
  };
}

function unqueriedClause({ unasked, leftOut }: Survey, namesOf: (ids: readonly string[]) => readonly string[]): Clause {
  const silent = unasked.flatMap(({ id, failure }) => (id === undefined || failure === "replaced" ? [] : [id]));
  const names = [...namesOf(silent), ...(leftOut > 0 ? [`${leftOut} more nodes`] : [])];
  return [names, "could not be queried", "could not be queried"];
}

function notSafeYet(clauses: readonly Clause[]): RotationSummary {
  const reasons = clauses.map(([names, one, several]) => `${listed(names)} ${names.length === 1 ? one : several}`);
  const waitsFor = clauses.flatMap(([names]) => names);
  return { isSafe: false, waitsFor, message: `${LAST_STEP} is not safe yet: ${reasons.join("; ")}` };
}

function rotationOf(clauses: readonly Clause[], isNewKnown: boolean, isOursFirst: boolean): RotationSummary {
  if (clauses.length > 0) return notSafeYet(clauses);
  if (isNewKnown) {
    const message = `${LAST_STEP} is safe: every node prefers the new secret, so the old one can be removed`;
    return { isSafe: true, waitsFor: [], message };
  }
  const condition = `this command has the ${isOursFirst ? "new" : "old"} secret`;
  const fact = `${isOursFirst ? "every" : "no"} node prefers that one`;
  return { isSafe: null, waitsFor: [], message: `${LAST_STEP} is safe if ${condition}: ${fact}` };
}

/** A node with one secret has that of the inspector. */
function prefersOurs({ rotation }: ReceivedReport): boolean {
  return rotation?.isFirstProved ?? true;
}

/** Undefined if all nodes were started with their secrets, or if they contradict each other. */
function isInspectorsSecretNew(reports: readonly ReceivedReport[]): boolean | undefined {
  const answers = new Set(
    reports.flatMap(({ rotation }) => {
      if (rotation === undefined || rotation.first === "unknown") return [];
      return [rotation.isFirstProved === (rotation.first === "new")];
    }),
  );
  return answers.size === 1 ? answers.has(true) : undefined;
}

function listed(all: readonly string[]): string {
  const names = all.length > NAMED_MAX + 1 ? [...all.slice(0, NAMED_MAX), `${all.length - NAMED_MAX} others`] : all;
  return names.length < 2 ? names.join("") : `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`;
}
