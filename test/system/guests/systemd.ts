// The shipped units under a real systemd. host-1 is the guest, and host-2 and host-3 are plain processes next to it.
import { doesNotMatch, equal, match } from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { cpSync, openSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../../compat/package/run.ts";
import { kill } from "../../support/children.ts";
import { RecordingClient, untilReady } from "./client.ts";
import { Guest } from "./guest.ts";
import { GUEST_ADDRESS, systemImage } from "./images.ts";
import type { Part, Trial } from "./part.ts";
import { commandsOf, lastRelease, writeProject } from "./shipped.ts";

const HOST_1 = `${GUEST_ADDRESS}:8080`;
const OTHERS = ["10.88.0.12:8082", "10.88.0.13:8083"];
const BACKUP = "orders-continuous-backup";
const BACKUP_LOG = `journalctl --quiet --output cat _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID ${BACKUP})`;
const LAST_BACKUP = /the last backup before stopping is complete/;
const HAS_NEW_CLI = "diff --recursive --brief node_modules/mosaik /opt/mosaik";

export const systemd: Part = {
  async prepare(folder) {
    const previous = join(folder, "kit", "previous");
    await Promise.all([systemImage(), writeProject(previous, lastRelease())]);
    cpSync(join(folder, "kit", "project", "secret"), join(previous, "secret"));
    // Tells the two packages apart even if `--files` names the same release.
    writeFileSync(join(previous, "node_modules", "mosaik", "only-in-previous"), "");
  },

  async run(trial) {
    await using guest = await Guest.start(trial.folder, { countsInstructions: true });
    const hosts = new Hosts(trial.folder, guest);
    try {
      await installAndUpgrade(trial, hosts);
      await operate(trial, hosts);
      await restart(trial, hosts);
      await restore(trial, hosts);
    } finally {
      writeFileSync(join(trial.folder, "journal.log"), await guest.run("journalctl --output short-precise"));
    }
  },
};

async function installAndUpgrade({ folder, project, check, must }: Trial, hosts: Hosts): Promise<void> {
  const previous = join(folder, "kit", "previous");
  await must("the previous release is installed with its backup, and forms a group", async () => {
    hosts.startOthers(previous);
    await hosts.upload("previous");
    await hosts.guest.run("mkdir /backups");
    await hosts.run(commandsOf(previous, "operating/deploy.md", "useradd"));
    await hosts.guest.run("chown orders: /backups");
    await hosts.run(commandsOf(previous, "operating/backup.md", `cp ${BACKUP}`));
    await hosts.verifyAndWrite();
    await hosts.untilBackupRuns();
  });
  await check("an upgrade replaces the CLI, and no write to the other hosts fails", async () => {
    await hosts.upload("project");
    await hosts.run(`cp orders.service ${BACKUP}.service /etc/systemd/system/; systemctl reenable orders ${BACKUP}`);
    await hosts.client.writeDuring(OTHERS, () =>
      hosts.run(commandsOf(project, "operating/deploy.md", "localhost:8080")),
    );
    await hosts.run(HAS_NEW_CLI);
  });
  await must("the other hosts are upgraded", async () => {
    await hosts.stopOthers();
    hosts.startOthers(project);
    await hosts.verifyAndWrite();
  });
}

async function operate({ project, check }: Trial, hosts: Hosts): Promise<void> {
  await check("the manual's commands reach the service", async () => {
    // The guest's clock falls behind while it is busy, so `mosaik status` may report that, and exit with 1.
    const printed = await hosts.run(`set +e\n${commandsOf(project, "operating/deploy.md", "mosaik status")}`);
    match(printed, /3 of 3 nodes answered.*^visits +\S+ +3 of 3 /ms);
    doesNotMatch(printed, /\[(?!clock\])[a-z-]+\]$/m);
    await hosts.run("test -s /var/tmp/today/manifest.json");
  });
  await check("only root can read the secret and backup.env", async () => {
    equal(await hosts.run("stat --format '%U %a' /etc/orders/{secret,backup.env}"), "root 600\nroot 600");
  });
  await check("the timer catches up on a backup over the network", async () => {
    await hosts.run(`cp orders-backup.{service,timer} /etc/systemd/system/
      mkdir -p /var/lib/systemd/timers; touch --date '2 days ago' /var/lib/systemd/timers/stamp-orders-backup.timer
      systemctl enable --now orders-backup.timer`);
    await hosts.guest.until("ls /var/lib/orders-backups/*/manifest.json");
    await hosts.run("systemctl disable --now orders-backup.timer");
  });
}

async function restart({ check }: Trial, hosts: Hosts): Promise<void> {
  const { guest, client } = hosts;
  const crash = `pid=$(systemctl show -P MainPID orders); kill -KILL $pid
    while systemctl show -P MainPID orders | grep -qx -e $pid -e 0; do sleep 1; done`;
  for (const [event, script] of [
    ["a restart", "systemctl restart orders"],
    ["a crash", crash],
    ["a stop and a start", "systemctl stop orders; systemctl start orders"],
  ] as const) {
    await check(`the service and its backup return after ${event}`, async () => {
      await hosts.untilBackupRuns();
      await client.writeDuring(OTHERS, () => guest.run(script));
      await hosts.verifyAndWrite();
      await guest.run(`systemctl is-active ${BACKUP}`);
    });
  }
  await check("a reboot takes the last backup, and no write to the other hosts fails", async () => {
    await hosts.untilBackupRuns();
    await client.writeDuring(OTHERS, () => guest.reboot());
    await hosts.verifyAndWrite();
    match(await guest.run(`journalctl --boot -1 --unit ${BACKUP} --lines 8`), LAST_BACKUP);
    await hosts.untilBackupRuns();
  });
}

async function restore({ project, check }: Trial, hosts: Hosts): Promise<void> {
  const { guest, client } = hosts;
  await check("the manual's restore rolls all hosts back", async () => {
    const command = commandsOf(project, "operating/backup.md", "systemd-run");
    await guest.run(`systemctl stop ${BACKUP}`);
    const saved = client.count;
    await client.write(HOST_1);
    await Promise.all([guest.run("systemctl stop orders"), hosts.stopOthers()]);
    await hosts.run(command);
    await hosts.discardOthers(project);
    client.rollBackTo(saved);
    hosts.startOthers(project);
    await guest.run("systemctl start orders");
    await hosts.verifyAndWrite();
  });
  await check("stopping both units takes the last backup", async () => {
    await hosts.untilBackupRuns();
    await client.write(HOST_1);
    await guest.run(`systemctl stop orders; systemctl stop ${BACKUP}`);
    // A small backup could also finish while the service shuts down, so the order counts.
    const log = await guest.run(`journalctl --unit orders --unit ${BACKUP} --lines 12`);
    match(log, new RegExp(`${LAST_BACKUP.source}.*Stopping orders\\.service`, "s"));
  });
  await hosts.stopOthers();
  await check("one process on a new host has every acknowledged write", async () => {
    await guest.run(`systemctl disable --now orders ${BACKUP}; userdel orders
      rm -r /var/lib/orders /etc/orders /opt/{orders,mosaik} /usr/local/bin/mosaik /etc/systemd/system/orders*`);
    await hosts.run(commandsOf(project, "operating/one-process.md", "one-process.conf"));
    await hosts.run(commandsOf(project, "operating/deploy.md", "useradd"));
    await client.verify(HOST_1);
    await client.write(HOST_1);
  });
  await check("repeating the installation replaces the CLI", async () => {
    // `useradd` fails the second time, which does not stop a user who pastes the commands.
    await hosts.run(`touch /opt/mosaik/stale; set +e\n${commandsOf(project, "operating/deploy.md", "useradd")}`);
    await hosts.run(HAS_NEW_CLI);
  });
}

class Hosts {
  readonly client = new RecordingClient();
  readonly guest: Guest;
  readonly #folder: string;
  #others: readonly ChildProcess[] = [];

  constructor(folder: string, guest: Guest) {
    this.#folder = folder;
    this.guest = guest;
    const addresses = [HOST_1, ...OTHERS].map((address) => address.split(":")[0]);
    const names = join(folder, "hosts");
    writeFileSync(names, addresses.map((address, at) => `${address} host-${at + 1}\n`).join(""));
    // Only this part's mount namespace sees it.
    execFileSync("mount", ["--bind", names, "/etc/hosts"]);
    for (const address of addresses.slice(1)) execFileSync("ip", ["address", "add", `${address}/24`, "dev", "tap0"]);
  }

  /** Copies what the manual says to host-1, from that folder of the kit. */
  async upload(project: string): Promise<void> {
    await this.guest.run(`rm -rf ~/deploy; mkdir ~/deploy; cd ~/deploy; echo BACKUP_URL=/backups >backup.env
      cp -r /kit/${project}/{node_modules,main.mjs,secret,examples/systemd/*} .`);
  }

  /** Runs a script on host-1, next to those files. */
  run(script: string): Promise<string> {
    return this.guest.run(`cd ~/deploy\n${script}`);
  }

  async verifyAndWrite(): Promise<void> {
    await Promise.all([HOST_1, ...OTHERS].map(untilReady));
    await this.client.verify(HOST_1, ...OTHERS);
    await this.client.write(HOST_1);
  }

  /** Waits for the outcome of its first round, which fails if the service is still starting. */
  async untilBackupRuns(): Promise<void> {
    await this.guest.run(`systemctl is-active ${BACKUP}`);
    await this.guest.until(`${BACKUP_LOG} | grep .`);
  }

  startOthers(project: string): void {
    this.#others = OTHERS.map((address, at) => {
      const [host, port] = address.split(":");
      const env = {
        MOSAIK_SECRET_FILE: join(project, "secret"),
        MOSAIK_LISTEN: `${host}:7000`,
        MOSAIK_BOOTSTRAP: "host-1:7000,host-2:7000,host-3:7000",
        MOSAIK_EXPECT: "3",
        MOSAIK_DATA_DIR: this.#dataDir(at),
        PORT: port,
      };
      const log = openSync(`${this.#dataDir(at)}.log`, "a");
      return spawn(process.execPath, [join(project, "main.mjs")], { env, stdio: ["ignore", log, log] });
    });
  }

  async stopOthers(): Promise<void> {
    await Promise.all(this.#others.map((child) => kill(child, "SIGTERM")));
  }

  async discardOthers(project: string): Promise<void> {
    const command = commandsOf(project, "operating/backup.md", "mosaik discard --all");
    const env = { PATH: `${join(project, "node_modules", ".bin")}:${process.env["PATH"]}` };
    for (const at of OTHERS.keys())
      await run(project, "sh", ["-ec", command.replace("/var/lib/orders", this.#dataDir(at))], env);
  }

  #dataDir(at: number): string {
    return join(this.#folder, `host-${at + 2}`);
  }
}
