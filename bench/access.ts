/** Measures the cost of admission: validating one ticket, compared with `jose` and a bare signature check, and opening links with and without `require`. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Certificate } from "../test/support/access/authority.ts";
import { type Case, isChosen, measure, type Plan, type Row, WrongResult } from "./harness.ts";
import type { Hosts, Part } from "./hosts.ts";

export const JOSE = "jose";
const BARE = "node:crypto";
const CERTIFICATE = "certificate";
/** The target of each kind of ticket, in microseconds a check. */
const CHECK_US = { HS256: 200, RS256: 200, PS256: 200, ES256: 200, EdDSA: 200, ES384: 1_500, [CERTIFICATE]: 1_500 };
/** Most of a check of these is the verification of the signature, which no validator can make faster. */
const CURVE_KINDS = ["ES256", "EdDSA", "ES384"];
const LINK_KINDS = ["RS256", "EdDSA", CERTIFICATE];
const CHECKS_MS = { usual: 1_000, quick: 50 };
const LINKS = { usual: 100, quick: 10 };

export async function* access(plan: Plan, hosts: Hosts): AsyncGenerator<Row> {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-bench-"));
  const isIncluded = (name: string, layout: Case["layout"], hasJose: boolean): boolean =>
    isChosen(plan, name) && plan.layouts.includes(layout) && (plan.peers === undefined || hasJose);
  try {
    await writeCertificates(folder);
    for (const [kind, targetUs] of Object.entries(CHECK_US)) {
      if (!isIncluded(`check-${kind}`, "one-process", kind !== CERTIFICATE)) continue;
      const checks = await hosts.start().make("access", "Checks", { kind, folder });
      const what = checkCase(plan, kind, checks, targetUs);
      yield await warmAndMeasure(what, plan);
      if (CURVE_KINDS.includes(kind) && plan.peers === undefined) {
        const peer = (): Promise<number> => checks.call("signature", durationOf(plan));
        yield await warmAndMeasure({ ...what, peerName: BARE, target: undefined, peer }, plan);
      }
      await hosts.stop();
    }
    for (const kind of LINK_KINDS) {
      if (!isIncluded(`links-${kind}`, "processes", false)) continue;
      yield await warmAndMeasure(await linkCase(plan, hosts, kind, folder), plan);
      await hosts.stop();
    }
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** A root, an intermediate and a leaf, all of P-256. */
async function writeCertificates(folder: string): Promise<void> {
  const root = await Certificate.root("root");
  writeFileSync(join(folder, "ca.crt"), root.pem);
  (await (await root.authority("middle")).leaf("orders")).writeTo(folder);
}

async function warmAndMeasure(what: Case, plan: Plan): Promise<Row> {
  await what.ours();
  await what.peer();
  return measure(what, plan.repeats);
}

const durationOf = (plan: Plan): number => (plan.isQuick ? CHECKS_MS.quick : CHECKS_MS.usual);

function checkCase(plan: Plan, kind: string, checks: Part, targetUs: number): Case {
  const durationMs = durationOf(plan);
  return {
    ...{ bench: "access", case: `check-${kind}`, metric: "check of one ticket", unit: "us", better: "lower" },
    ...{ layout: "one-process", peerName: kind === CERTIFICATE ? "the target" : JOSE, target: { ours: targetUs } },
    ours: () => checks.call("ours", durationMs),
    peer: async () => (kind === CERTIFICATE ? targetUs : checks.call("jose", durationMs)),
  };
}

async function linkCase(plan: Plan, hosts: Hosts, kind: string, folder: string): Promise<Case> {
  const count = plan.isQuick ? LINKS.quick : LINKS.usual;
  const acceptor = await hosts.start().make("access", "Acceptor", { kind, folder });
  const diallers = await hosts.start().make("access", "Diallers", { kind, folder, key: await acceptor.call("key") });
  const sample = async (isRequired: boolean): Promise<number> => {
    const address = await acceptor.call<string>("open", isRequired);
    const perSecond = await diallers.call<number>("link", address, count, isRequired);
    const joined = await acceptor.call<number>("close");
    if (joined !== count) throw new WrongResult(`links-${kind}: ${joined} of ${count} peers have joined`);
    return perSecond;
  };
  return {
    ...{ bench: "access", case: `links-${kind}`, metric: "links of new peers, one at a time", unit: "per second" },
    ...{ better: "higher", layout: "processes", peerName: "no `require`", target: { ratio: 0.8 } },
    ours: () => sample(true),
    peer: () => sample(false),
  };
}
