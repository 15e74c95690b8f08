// What a member reports while it copies the log or a snapshot over a slow link. Its log then names voters that were replaced long ago.
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { silentLogger } from "../../../../src/env/index.ts";
import { NetworkHealth } from "../../../../src/http/health.ts";
import { hashBytes, Identity, secretsOf, UniqueId } from "../../../../src/identity/index.ts";
import { defineMachine, type Group, type RoleOptions } from "../../../../src/index.ts";
import { clusterStatusOf, InspectionClient, Surveyor } from "../../../../src/inspection/index.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { type NodeOptions, type Nodes, scenario } from "../../../support/groups/nodes.ts";

const secret = "a secret that is long enough";
const Notes = defineMachine("notes", {
  state: () => ({ notes: [] as string[] }),
  commands: { write: (state, text: string) => void state.notes.push(text) },
  queries: { count: (state) => state.notes.length },
});
type Member = Group<typeof Notes>;

const CATCHING_UP = /this member is catching up with group `notes`, whose leader is `ada`/;
const LONG_HISTORY = ["write", "write", "bob", "cyd"];
const BYTES_PER_SECOND = 40_000;

/** A group that `ada` leads. */
class Service {
  readonly members = new Map<string, Member>();
  readonly #nodes: Nodes;
  readonly #tuning: object;

  constructor(nodes: Nodes, snapshotEveryEntries = 100_000) {
    this.#nodes = nodes;
    this.#tuning = { snapshotEveryEntries, spreadLeaders: false };
  }

  get ada(): Member {
    return this.members.get("ada") as Member;
  }

  async join(name: string, role: RoleOptions = { expect: 3 }, node: NodeOptions = {}): Promise<Member> {
    const { groups } = await this.#nodes.start(name, { secret, nodeName: name, ...node });
    const member = groups.join("notes", { ...role, machine: Notes, tuning: this.#tuning });
    this.members.set(name, member);
    return member;
  }

  /** Forms the group, and runs the steps: `write` adds 1.5 MB to the log, and a name replaces that voter with `new-NAME`. */
  async age(steps: readonly string[] = ["write", "bob", "cyd"], bob: NodeOptions = {}): Promise<this> {
    const nodes = this.#nodes;
    for (const name of ["ada", "bob", "cyd"]) await this.join(name, undefined, name === "bob" ? bob : {});
    await nodes.network("ada").when.ready();
    await this.ada.transferLeadership(nodes.network("ada").peerId);
    for (const step of steps) await (step === "write" ? this.#write() : this.#replace(step));
    await nodes.sleep(2_000);
    return this;
  }

  async #write(): Promise<void> {
    for (let count = 0; count < 30; count++) await this.ada.execute({ write: "x".repeat(50_000) });
  }

  async #replace(name: string): Promise<void> {
    await this.join(`new-${name}`);
    await this.#nodes.network(`new-${name}`).when.ready();
    await this.#nodes.network(name).close();
  }

  /** Starts a member behind a slow link, and waits until it has met the others. */
  async joinSlowly(name: string, role?: RoleOptions, node?: NodeOptions): Promise<Member> {
    this.#nodes.rates.set(name, BYTES_PER_SECOND);
    const member = await this.join(name, role, node);
    await this.#nodes.sleep(2_000);
    return member;
  }

  /** Starts the learner `last`, and waits until it has the first entries, which name the first voters. */
  async joinPartly(): Promise<Member> {
    // On a slower link, the news of a failure would queue behind entries for too long.
    this.#nodes.rates.set("last", 10 * BYTES_PER_SECOND);
    const member = await this.join("last");
    await this.#nodes.until(() => member.position > 0);
    return member;
  }
}

function problemsOf(nodes: Nodes, name: string): readonly string[] {
  const { problems } = nodes.network(name).status();
  return problems.filter(({ group }) => group === "notes").map(({ code, message }) => `${code}: ${message}`);
}

/** Checks all that the member reports for half a minute, and then lets it finish. */
async function assertCatchesUp(nodes: Nodes, service: Service, name: string): Promise<void> {
  const member = service.members.get(name) as Member;
  const logged = nodes.log.length;
  await rejects(member.when.online({ timeoutMs: 100 }), CATCHING_UP);
  for (const call of [member.query("count", { timeoutMs: 100 }), member.execute({ write: "" }, { timeoutMs: 100 })])
    await rejects(call, ({ message }: Error) => CATCHING_UP.test(message) && !message.includes("no leader"));
  deepEqual(NetworkHealth.of(nodes.network(name)).obstacles(["notes"]), ["group notes is catching up"]);
  // Other reasons to wait are logged after ten seconds.
  for (let second = 0; second < 30; second++) {
    equal(member.state, "joining");
    const [problem = "", ...others] = problemsOf(nodes, name);
    match(problem, new RegExp(`^waiting: ${CATCHING_UP.source}`));
    deepEqual([others, member.votersConnected], [[], member.voters]);
    if (second % 10 === 0) await service.ada.execute({ write: "the group works" });
    await nodes.sleep(1_000);
  }
  nodes.rates.clear();
  await nodes.network(name).when.ready();
  deepEqual([member.voters, problemsOf(nodes, name)], [3, []]);
  const warnings = nodes.log.slice(logged).filter(({ level, fields }) => level === "warn" && fields.group === "notes");
  deepEqual(warnings, []);
}

const ROLES = { learner: { expect: 3 }, observer: { leadership: "observer" } } as const;

for (const [kind, role] of Object.entries(ROLES)) {
  for (const [source, snapshotEveryEntries] of Object.entries({ log: undefined, snapshot: 8 })) {
    scenario(`a new ${kind} says that it is catching up while it copies the ${source}`, async (nodes) => {
      // A snapshot comes from two members at once, so it must be twice as large to take as long.
      const service = await new Service(nodes, snapshotEveryEntries).age(source === "log" ? undefined : LONG_HISTORY);
      await service.joinSlowly("last", role);
      const progress = source === "log" ? /has applied \d+ of \d+ log entries/ : /is copying a snapshot/;
      match(problemsOf(nodes, "last").join(), progress);
      await assertCatchesUp(nodes, service, "last");
    });
  }
}

scenario("a voter that was replaced while it was down says that it is catching up", async (nodes) => {
  const disk = new SimDisk("bob", nodes.world.random.fork("bob"));
  const service = await new Service(nodes).age(["bob", "write", "cyd"], { disk });
  await service.joinSlowly("bob", undefined, { disk });
  await assertCatchesUp(nodes, service, "bob");
});

for (const steps of [LONG_HISTORY, ["write", "write", "bob"]])
  scenario(
    `a learner raises no alarm about ${steps.length - 2} replaced voters, even during an election`,
    async (nodes) => {
      const service = await new Service(nodes).age(steps);
      const last = await service.joinPartly();
      nodes.slownessUs = 20_000;
      const codes = new Set<string>();
      let wasLeaderless = false;
      for (let checks = 0; checks < 400; checks++) {
        // A member refreshes its problems once a second.
        if (checks === 120) nodes.kill("ada");
        wasLeaderless ||= last.leader === undefined;
        for (const problem of problemsOf(nodes, "last")) codes.add(problem.replace(/:.*/, ""));
        await nodes.sleep(10);
      }
      deepEqual([wasLeaderless, [...codes]], [true, ["waiting"]]);
    },
  );

for (const silent of [false, true]) {
  scenario(
    `a learner reports a lost quorum if voters ${silent ? "freeze" : "crash"} while it catches up`,
    async (nodes) => {
      const service = await new Service(nodes).age(LONG_HISTORY);
      await service.joinPartly();
      for (const name of ["new-bob", "new-cyd"]) nodes.kill(name, { silent });
      await nodes.sleep(20_000);
      match(
        problemsOf(nodes, "last").join(),
        /^no-quorum: .* 1 of 3 voters reachable, 2 needed\. Missing: `new-bob`.*`new-cyd`/,
      );
      match(nodes.network("last").metrics(), /^mosaik_problems\{.*code="no-quorum".* 1$/m);
    },
  );
}

scenario("a learner that has only the first entries names the current voters once it has no quorum", async (nodes) => {
  const service = await new Service(nodes).age(LONG_HISTORY);
  await service.joinPartly();
  for (const name of ["ada", "new-bob"]) nodes.kill(name);
  await nodes.sleep(20_000);
  match(problemsOf(nodes, "last").join(), /^no-quorum: .* 1 of 3 voters reachable.* Missing: `ada`.*`new-bob`/);
});

scenario(
  "an observer that is connected to a voter without a leader does not say that it has no voter",
  async (nodes) => {
    const service = await new Service(nodes).age([]);
    await (await service.join("last", ROLES.observer)).when.online();
    for (const name of ["bob", "cyd"]) nodes.kill(name);
    await nodes.sleep(15_000);
    match(problemsOf(nodes, "last").join(), /^waiting: group `notes` has no leader/);
  },
);

scenario(
  "`mosaik status` is healthy and lists no replaced voter, even if it reaches only the learner",
  async (nodes) => {
    const service = await new Service(nodes).age(LONG_HISTORY);
    await service.joinPartly();
    const env = nodes.world.env("client");
    const identity = Identity.fromSeed(hashBytes("client"));
    const transport = nodes.wire.transport({ env, identity, address: "10.9.9.9:1" });
    const [network, secrets] = [UniqueId.from("test"), secretsOf(secret)];
    const inspector = new InspectionClient({ env, identity, transport, network, secrets, logger: silentLogger });
    nodes.onClose(() => inspector.close());
    const surveyor = new Surveyor({ env, inspector, addresses: ["10.0.0.1:7000"], graceMs: 1_500, timeoutMs: 5_000 });
    const survey = await surveyor.poll();
    for (const reports of [survey.reports, survey.reports.filter(({ name }) => name === "last")]) {
      const { verdict, notes, groups } = clusterStatusOf({ ...survey, reports });
      deepEqual([verdict, groups[0]?.leader, groups[0]?.votersConnected, groups[0]?.voters], ["well", "ada", 3, 3]);
      match(notes.join("\n"), new RegExp(`^last: ${CATCHING_UP.source}`, "m"));
    }
    deepEqual(survey.unasked, []);
  },
);
