// The samples of the data in `voter-ask` and `voter-reply`. The value of each is the keys of the leases that the exchange confirms.
import { fail } from "node:assert/strict";
import { type LeaseName, RenewalChecks, type SessionRenewal } from "../../../src/collections/member/renewal-checks.ts";
import { LockCollection } from "../../../src/collections/state/index.ts";
import { growing } from "../samples.ts";

const [CLIENT, CALL] = [300, 9];
const LEASES: readonly LeaseName[] = [
  { collection: "locks", key: "held", token: 400, number: 1 },
  { collection: "locks", key: "lost", token: 500, number: 1 },
  { collection: "locks", key: 7, token: 600, number: 2 },
];
const HELD = ["held", 7];

/** A member that waits for the renewal of `LEASES`, and whose replica has applied it and holds only `HELD`. */
function member(session: SessionRenewal | undefined) {
  const find = (key: string | number, client: number) =>
    LEASES.find((lease) => lease.key === key && HELD.includes(key) && client === (session?.client ?? CLIENT));
  const locks = Object.assign(Object.create(LockCollection.prototype), { find });
  const state = { clients: new Map([[CLIENT, { answers: new Map([[CALL, {}]]) }]]), find: () => locks };
  const timers: (() => void)[] = [];
  const seen = { question: new Uint8Array() as Uint8Array, held: [] as unknown[] };
  const checks = new RenewalChecks({
    env: { after: (_ms, callback) => ({ cancel() {}, number: timers.push(callback) }) },
    client: CLIENT,
    live: () => state as never,
    ask: (question) => void (seen.question = question),
  });
  const onConfirmed = (isHeld: (lease: LeaseName) => boolean) => {
    seen.held = LEASES.filter(isHeld).map(({ key }) => key);
  };
  checks.start({ call: CALL, session, leases: () => LEASES, onConfirmed }, 1_000);
  timers[0]?.();
  return { checks, seen };
}

/** @param session - the remote session that holds the locks, instead of the member itself */
export function renewalSamples(session?: SessionRenewal) {
  const question = () => member(session).seen.question;
  const answerTo = (bytes: Uint8Array) => member(session).checks.answer(bytes) ?? fail("the question got no answer");
  const heldIn = (answer: Uint8Array): unknown[] => {
    const { checks, seen } = member(session);
    checks.onAnswer(answer);
    return seen.held;
  };
  return {
    question: growing(HELD, question, (bytes) => heldIn(answerTo(bytes))),
    answer: growing(HELD, () => answerTo(question()), heldIn),
  };
}
