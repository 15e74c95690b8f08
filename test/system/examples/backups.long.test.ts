// The backup and restore commands of the shipped files, run as a user without root. Neither Docker nor systemd takes part.
import { deepEqual, equal, ok } from "node:assert/strict";
import { type ChildProcess, execFileSync } from "node:child_process";
import { chmodSync, cpSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { freePort, kill, linesOf } from "../../support/children.ts";
import { ROOT } from "../../support/root.ts";
import { Host, succeeds } from "./host.ts";
import {
  at,
  CONTAINER,
  parseYaml,
  read,
  readObjects,
  readUnit,
  type Variables,
  variablesOf,
  type Yaml,
} from "./manifest-files.ts";
import { ask, bundle } from "./members.ts";

const BACKUP_ENV = { BACKUP_URL: "/backups" };
/** Longer than the CLI's default timeout for finding a node. */
const STALL_MS = 8_000;
const project = mkdtempSync(join(tmpdir(), "mosaik-project-"));

before(async () => {
  chmodSync(project, 0o755);
  await bundle({ main: "examples/http-service.ts", cli: "src/cli/index.ts" }, project);
  chmodSync(join(project, "cli.mjs"), 0o755);
  cpSync(join(project, "cli.mjs"), join(project, "node_modules/mosaik/dist/cli.js"));
  cpSync(join(ROOT, "package.json"), join(project, "node_modules/mosaik/package.json"));
  cpSync(join(ROOT, "examples/systemd"), project, { recursive: true });
  // The original may be in a home directory that other users cannot read.
  cpSync(process.execPath, join(project, "node"));
  writeFileSync(join(project, "secret"), "3f9c1b7e5a2d48c6b0e7f1a9d4c2865b\n");
  writeFileSync(join(project, "backup.env"), `BACKUP_URL=${BACKUP_ENV.BACKUP_URL}\n`);
});
after(() => rmSync(project, { recursive: true }));

type Process = readonly [command: readonly string[], variables: Variables];

/** Returns the shell block of a guide that contains `text`. */
function blockOf(page: string, text: string): string {
  const block = read(`docs/operating/${page}`)
    .match(/(?<=```sh\n)[^`]*/g)
    ?.find((one) => one.includes(text));
  ok(block !== undefined, `${page} has no block with ${text}`);
  return block;
}

async function container(): Promise<Host> {
  const host = new Host(project, await freePort());
  const steps = read("examples/Dockerfile").match(/^(COPY|RUN) .*/gm) ?? [];
  const script = steps
    .join("\n")
    .replace(/^RUN /gm, "")
    .replace(/^COPY \S+ (\S+) ((\S*\/)\S*)$/gm, "mkdir -p $3; cp -r $1 $2");
  await host.setUp(`${script}\ncp secret /run/secrets/mosaik`);
  return host;
}

async function virtualMachine(): Promise<Host> {
  const host = new Host(project, await freePort());
  await host.setUp(blockOf("one-process.md", "one-process.conf"));
  await host.setUp(blockOf("deploy.md", "systemctl enable"));
  await host.setUp(blockOf("backup.md", "systemctl enable"));
  return host;
}

/** Prepares what systemd would for a unit and its drop-ins, and returns the command of one setting. */
async function ofUnit(host: Host, setting: string, ...files: readonly string[]): Promise<Process> {
  const values = (key: string) => files.flatMap((file) => readUnit(`examples/systemd/${file}`).get(key) ?? []);
  const user = /^useradd .* (\w+)$/m.exec(read("docs/operating/deploy.md"))?.[1];
  deepEqual([values("User"), values("DynamicUser")], [[user], []]);
  const variables = Object.fromEntries(
    values("Environment").map((line) => line.replace("%d", "/run/secrets").split("=")),
  );
  for (const name of values("UnsetEnvironment")) delete variables[name];
  for (const path of values("EnvironmentFile")) {
    await host.setUp(`cmp backup.env ${path}`);
    Object.assign(variables, BACKUP_ENV);
  }
  for (const name of values("StateDirectory"))
    await host.setUp(`install -d -o ${user} -g ${user} -m 700 /var/lib/${name}`);
  for (const line of values("LoadCredential"))
    await host.setUp(line.replace(/(.*):(.*)/, "install -m 644 $2 /run/secrets/$1"));
  return [`${values(setting)}`.replace(/\$\{(\w+)\}/g, (_, name) => variables[name]).split(" "), variables];
}

function ofPod(workload: Yaml | undefined, path = CONTAINER): Process {
  const hasSecret = at(workload, `${path}.envFrom.0.secretRef.name`) === "backup";
  const variables: Variables = { ...(hasSecret ? BACKUP_ENV : {}), ...variablesOf(workload, path) };
  const command = at(workload, `${path}.command`) as string[];
  return [command.map((word) => word.replace(/\$\((\w+)\)/, (all, name) => variables[name] ?? all)), variables];
}

function ofCompose(name: string): Process {
  const service = at(parseYaml(read("examples/compose/one-process.yaml")), `services.${name}`);
  deepEqual([at(service, "env_file"), at(service, "volumes")], ["backup.env", ["data:/data", "backups:/backups"]]);
  // Compose itself expands a single `$`, and does not read `env_file` for that.
  const command = (at(service, "command") as string[]).map((word) => word.replace(/\$(?:(\$)|\w+)/g, "$1"));
  return [command, { ...BACKUP_ENV, ...(at(service, "environment") as Variables) }];
}

async function untilLine(child: ChildProcess, wanted: RegExp): Promise<string> {
  child.stderr?.pipe(process.stderr);
  for await (const line of linesOf(child)) if (wanted.test(line)) return line;
  throw new Error(`${child.spawnargs.join(" ")} exited before it printed ${wanted}`);
}

/** Starts the service, and checks its count after one more visit. */
async function visit(host: Host, service: Process, count: number): Promise<ChildProcess> {
  const child = host.start(...service);
  equal(await ask(await untilLine(child, /^http:/), "POST"), `200 ${count}`);
  return child;
}

async function survivesLostDisk(host: Host, service: Process, backup: Process, restore?: Process): Promise<void> {
  if (restore !== undefined) await succeeds(host.start(...restore));
  const first = await visit(host, service, 1);
  const command = host.start(...backup);
  await untilLine(command, /^stored /);
  await kill(command, "SIGTERM");
  equal(command.exitCode, 0);
  await kill(first);
  const dataDir = service[1]["MOSAIK_DATA_DIR"];
  ok(dataDir?.startsWith("/"));
  await host.setUp(`find ${dataDir} -mindepth 1 -delete`);
  if (restore !== undefined) await succeeds(host.start(...restore));
  await visit(host, service, 2);
}

async function whileStalled(node: ChildProcess, start: () => ChildProcess): Promise<void> {
  node.kill("SIGSTOP");
  await Promise.all([succeeds(start()), sleep(STALL_MS).then(() => node.kill("SIGCONT"))]);
}

const ONE_PROCESS = ["orders.service", "one-process.conf"];
const pod = readObjects("examples/kubernetes/one-process.yaml").get("StatefulSet orders");

it("Compose: one process survives the loss of its volume", async () => {
  await using host = await container();
  await survivesLostDisk(host, ofCompose("orders"), ofCompose("backup"));
});

it("Kubernetes: one process survives the loss of its volume", async () => {
  await using host = await container();
  const backup = readObjects("examples/kubernetes/continuous-backup.yaml").get("Deployment orders-backup");
  await survivesLostDisk(host, ofPod(pod), ofPod(backup), ofPod(pod, "spec.template.spec.initContainers.0"));
});

it("systemd: one process survives the loss of its disk", async () => {
  await using host = await virtualMachine();
  await host.setUp("install -d -o orders -g orders /backups");
  await survivesLostDisk(
    host,
    await ofUnit(host, "ExecStart", ...ONE_PROCESS),
    await ofUnit(host, "ExecStart", "orders-continuous-backup.service"),
    await ofUnit(host, "ExecStartPre", ...ONE_PROCESS),
  );
});

it("Kubernetes: the restore script starts as many pods as MOSAIK_EXPECT", () => {
  const mocks = `mosaik() { :; }; tar() { :; }; sed() { :; }
    kubectl() { case "$*" in get*MOSAIK_EXPECT*) echo "$EXPECT";; scale*) echo "$3";; esac; }`;
  for (const EXPECT of ["1", "3"]) {
    const printed = execFileSync("sh", ["-c", `${mocks}\n${blockOf("kubernetes.md", "mount_volume")}`], {
      env: { EXPECT },
    });
    equal(String(printed), `--replicas=0\n--replicas=${EXPECT}\n`);
  }
});

it("the CronJob waits for a busy node", async () => {
  await using host = await container();
  const job = at(readObjects("examples/kubernetes/backup.yaml").get("CronJob stock-backup"), "spec.jobTemplate");
  await whileStalled(await visit(host, ofPod(pod), 1), () => host.start(...ofPod(job)));
  equal(readdirSync(host.localize("/backups")).length, 1);
});

it("the timer waits for a busy node, and its backup restores on a host where the service has never run", async () => {
  await using old = await virtualMachine();
  const node = await visit(old, await ofUnit(old, "ExecStart", ...ONE_PROCESS), 1);
  const backup = await ofUnit(old, "ExecStart", "orders-backup.service");
  await whileStalled(node, () => old.start(...backup));
  await kill(node);

  await using host = await virtualMachine();
  const folder = old.localize("/var/lib/orders-backups");
  cpSync(join(folder, `${readdirSync(folder)}`), join(project, "saved"), { recursive: true });
  await host.setUp("install -D -o orders -g orders -t /backups saved/*");
  await succeeds(host.start(["sh", "-ec", blockOf("backup.md", '"$BACKUP_URL" --yes')], BACKUP_ENV));
  await visit(host, await ofUnit(host, "ExecStart", ...ONE_PROCESS), 2);
});
