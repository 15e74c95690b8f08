import type { Member } from "./member.ts";
import type { Settings } from "./model.ts";
import { type Act, GUEST, NEW_SECRET, OLD_SECRET, shuffled } from "./plan.ts";
import { type AccessStage, expectWithin } from "./stage.ts";

/** A newcomer is in this long after the key server's return, if nothing else is wrong. */
const NEWCOMER_MS = 5_000;
/** An outage up to this length ends before the grace of any ticket does. */
const HARMLESS_OUTAGE_MS = 18_000;
/** The time for all members to renew and to be judged after an outage. */
const RECOVERY_MS = 7_000;

/** What the operator may use. */
export interface OperatorScene {
  readonly stage: AccessStage;
  /** The voters, the guest, and the newcomer once it has come. */
  readonly members: readonly Member[];
  readonly addNewcomer: () => Promise<Member>;
}

/** Updates members one at a time, in any order. */
async function updateEach(stage: AccessStage, members: readonly Member[], change: Partial<Settings>): Promise<void> {
  const { random, simulation } = stage;
  const gapMs = random.pick([1, 300, 1_500]);
  for (const member of shuffled(random, members)) {
    await member.update(change);
    await simulation.sleep(random.between(1, gapMs));
  }
}

function lockOut({ spared, lockedOut }: AccessStage, members: readonly Member[]): void {
  for (const { peerId } of members) {
    spared.delete(peerId);
    lockedOut.add(peerId);
  }
}

function guestOf({ members }: OperatorScene): Member {
  return members.find(({ name }) => name === GUEST) as Member;
}

/** Returns all members, or all but the guest, which the operator then forgets. */
function perhapsWithoutGuest(scene: OperatorScene): readonly Member[] {
  if (scene.stage.random.chance(2, 3)) return scene.members;
  lockOut(scene.stage, [guestOf(scene)]);
  return scene.members.filter(({ name }) => name !== GUEST);
}

/** All members get tickets first, and then `require`. */
export async function requireTickets({ stage, members }: OperatorScene): Promise<void> {
  await updateEach(stage, members, { hasTickets: true });
  await stage.simulation.sleep(200);
  await updateEach(stage, members, { isRequired: true });
  for (const _ of members) stage.count("late-rule");
}

async function revoke(scene: OperatorScene): Promise<void> {
  const { stage, members } = scene;
  const { random, simulation } = stage;
  const target = random.chance(1, 2) ? guestOf(scene) : random.pick(members);
  const others = members.filter((member) => member !== target);
  lockOut(stage, [target]);
  await updateEach(stage, others, { revoked: [target.peerId] });
  await simulation.sleep(random.chance(3, 4) ? random.between(2_000, 15_000) : random.between(40_000, 90_000));
  await updateEach(stage, others, { revoked: [] });
}

/** The issuer gives one member no ticket, until well after its last one has ended. */
async function lapse(scene: OperatorScene): Promise<void> {
  const { issuer, model, simulation, random } = scene.stage;
  const target = random.chance(1, 2) ? guestOf(scene) : random.pick(scene.members);
  const { peerId } = target;
  lockOut(scene.stage, [target]);
  issuer.denied.add(peerId);
  const leftMs = Math.max(0, model.lapseMsOf(peerId) - simulation.world.nowUs / 1_000);
  await simulation.sleep(leftMs + random.between(2_000, 8_000));
  issuer.denied.delete(peerId);
}

async function rotateSecret(scene: OperatorScene): Promise<void> {
  const { stage } = scene;
  const rotated = perhapsWithoutGuest(scene);
  for (const secrets of [[OLD_SECRET, NEW_SECRET], [NEW_SECRET, OLD_SECRET], [NEW_SECRET]])
    await updateEach(stage, rotated, { secrets });
  for (const _ of rotated) stage.count("secret-rotation");
  if (rotated.length === scene.members.length) return stage.simulation.sleep(2_000);
  await stage.simulation.sleep(stage.random.pick([3_000, 33_000]));
  await guestOf(scene).update({ secrets: [NEW_SECRET] });
}

/** Members trust the next key, get tickets of it, and cease to trust the former one. A key server needs the step in the middle alone. */
async function rotateKeys(scene: OperatorScene): Promise<void> {
  const { stage, members } = scene;
  const { issuer, simulation, random } = stage;
  const next = issuer.signing + 1;
  await updateEach(stage, members, { keys: [next - 1, next] });
  const renewed = perhapsWithoutGuest(scene);
  if (renewed.length < members.length) issuer.denied.add(guestOf(scene).peerId);
  issuer.signing = next;
  await updateEach(stage, renewed, { hasTickets: true });
  await simulation.sleep(random.between(200, 2_000));
  await updateEach(stage, renewed, { keys: [next] });
  await simulation.sleep(random.between(2_000, 5_000));
  issuer.denied.clear();
  if (renewed.length < members.length) await guestOf(scene).update({ keys: [next], hasTickets: true });
}

/** The issuer takes another key while its key server is away. A member renews its ticket meanwhile, and a newcomer starts. */
async function takeKeyServerAway({ stage, members, addNewcomer }: OperatorScene): Promise<void> {
  const { issuer, simulation, random, plan } = stage;
  const isRotating = random.chance(2, 3);
  const awayMs = random.chance(3, 4) ? random.between(3_000, HARMLESS_OUTAGE_MS) : random.between(40_000, 65_000);
  if (isRotating && awayMs > HARMLESS_OUTAGE_MS) lockOut(stage, members);
  const admitted = members.filter(({ peerId }) => stage.spared.has(peerId));
  // The rule of a stream has no grace, so it cuts when the last ticket that it could judge ends.
  if (isRotating && plan.hasStreamRule) stage.spared.clear();
  issuer.setKeyServer(random.pick(["refusing", "silent"] as const));
  if (isRotating) issuer.signing++;
  const back = simulation.sleep(awayMs);
  await simulation.sleep(random.below(2_000));
  const renewing = random.pick(members).update({ hasTickets: true });
  const coming = addNewcomer();
  await back;
  issuer.setKeyServer("up");
  // The promise holds for a validator that answers within the half second of a newcomer.
  if (admitted.length > 0 && plan.validatorMs < 500) {
    const newcomer = members.at(-1) as Member;
    await expectWithin(stage, "access-newcomers", NEWCOMER_MS, () =>
      admitted
        .filter((other) => !newcomer.knows(other) || !other.knows(newcomer))
        .map((other) => `${newcomer.name} and ${other.name} do not know each other`),
    );
    stage.count("newcomer");
  }
  await Promise.all([renewing, coming]);
  await simulation.sleep(RECOVERY_MS);
}

async function takeIssuerAway({ stage, members }: OperatorScene): Promise<void> {
  const { issuer, simulation, random, plan } = stage;
  const isShort = random.chance(3, 4);
  if (!isShort) lockOut(stage, members);
  if (plan.hasStreamRule) stage.spared.clear();
  issuer.state = "refusing";
  await simulation.sleep(isShort ? random.between(8_000, HARMLESS_OUTAGE_MS) : plan.ticketLifeMs + 35_000);
  issuer.state = "up";
  await simulation.sleep(RECOVERY_MS);
}

/** Each act leaves a configuration by which all members may be in. */
export const OPERATOR_ACTS: Readonly<Record<Act, (scene: OperatorScene) => Promise<void>>> = {
  revoke,
  lapse,
  "rotate-secret": rotateSecret,
  "rotate-keys": rotateKeys,
  "key-server-away": takeKeyServerAway,
  "issuer-away": takeIssuerAway,
};
