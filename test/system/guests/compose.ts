// The shipped Dockerfiles and Compose files under a real Docker engine.
import { deepEqual, doesNotMatch, equal, match, notDeepEqual, notEqual } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../../compat/package/run.ts";
import { RecordingClient } from "./client.ts";
import { addDocker, buildImages } from "./docker.ts";
import { Guest } from "./guest.ts";
import { GUEST_ADDRESS } from "./images.ts";
import type { Part, Trial } from "./part.ts";
import { commandsOf } from "./shipped.ts";

const LAST_BACKUP = /the last backup before stopping is complete/;
/** The exit code of a container that was killed after its grace period. */
const KILLED = "137";
const UP = "docker compose up --detach --wait";
const MANUAL = { replicas: "operating/deploy.md", servers: "operating/serve.md" };

export const compose: Part = {
  async prepare(folder) {
    const project = join(folder, "kit", "project");
    // The guest has no npx, so the commands that write the secrets run here.
    for (const page of Object.values(MANUAL))
      await run(project, "sh", ["-ec", commandsOf(project, page, UP).replace(/^docker .*/gm, "")]);
    writeFileSync(join(project, "examples", "compose", "backup.env"), "BACKUP_URL=/backups\n");
    await addDocker(folder);
  },

  async run(trial) {
    await using guest = await Guest.start(trial.folder, { countsInstructions: true });
    await trial.must("both Dockerfiles build", () => buildImages(guest));
    await guest.run("cp -r /kit/project/examples ~/");
    await oneProcess(trial, new Project(guest, "compose", "one-process.yaml"));
    await replicas(trial, new Project(guest, "compose", "compose.yaml"));
    await servers(trial, new Project(guest, "serve", "compose.yaml"));
  },
};

async function oneProcess({ project, check, must }: Trial, files: Project): Promise<void> {
  const client = new RecordingClient();
  const address = `${GUEST_ADDRESS}:8080`;
  const up = commandsOf(project, "operating/one-process.md", "docker compose --file");
  const verifyAndWrite = async (): Promise<void> => {
    await client.verify(address);
    await files.until("docker logs compose-backup-1 2>&1 | grep .");
    await client.write(address);
  };
  await must("one process starts", () => files.run(up).then(verifyAndWrite));
  await check("one process: a deploy takes the last backup", async () => {
    await files.changeImage("orders");
    const printed = await files.run(`docker logs --follow compose-backup-1 >old.log 2>&1 &\n${up}\nwait; cat old.log`);
    await verifyAndWrite();
    match(printed, LAST_BACKUP);
  });
  await check("one process: a stop takes the last backup", async () => {
    await files.stop();
    match(await files.run("docker logs compose-backup-1 2>&1"), LAST_BACKUP);
  });
  await files.run("docker compose down; docker volume rm compose_data");
  await check("one process: SIGTERM ends a restore, and the service does not start", async () => {
    // The restore waits for a backup from this pipe, which nobody writes to.
    await files.run(`mkfifo -m 666 /var/lib/docker/volumes/compose_backups/_data/pipe
      echo BACKUP_URL=/backups/pipe >backup.env; ${up.trim()} orders`);
    await files.until("find /var/lib/docker/volumes/compose_data -name '*.part' | grep .");
    notEqual(await files.exitCodeAfter("docker stop compose-orders-1", "compose-orders-1"), KILLED);
    doesNotMatch(await files.run("docker logs compose-orders-1 2>&1"), /^http:/m);
  });
  await check("one process: a new volume has every acknowledged write", async () => {
    await files.run(
      `rm /var/lib/docker/volumes/compose_backups/_data/pipe; echo BACKUP_URL=/backups >backup.env; ${up}`,
    );
    await verifyAndWrite();
  });
  await files.remove();
}

async function replicas({ project, check, must }: Trial, files: Project): Promise<void> {
  const client = new RecordingClient();
  const verifyAndWrite = async (count: number): Promise<void> => {
    const ports = (await files.run("docker ps --format '{{.Ports}}'")).match(/(?<=0\.0\.0\.0):\d+/g) ?? [];
    const addresses = ports.map((port) => `${GUEST_ADDRESS}${port}`);
    equal(addresses.length, count);
    await client.verify(...addresses);
    for (const address of addresses) await client.write(address);
  };
  await must("three replicas form a group", async () => {
    match(await files.runManual(project, MANUAL.replicas), /:\d+$/);
    await verifyAndWrite(3);
  });
  await check("replicas: scaling to five and back keeps every write", async () => {
    await files.run(`${UP} --scale visits=5`);
    await verifyAndWrite(5);
    await files.run(UP);
    await verifyAndWrite(3);
  });
  await check("replicas: one is recreated with a new address", async () => {
    await files.recreateWithNewAddresses("docker stop compose-visits-3; docker rm compose-visits-3");
    await verifyAndWrite(3);
  });
  await check("replicas: a deploy forms a new group", async () => {
    await files.run(`docker tag registry.example/orders:1 registry.example/visits:1; ${UP}`);
    client.rollBackTo(0);
    await verifyAndWrite(3);
  });
  await check("replicas: all stop gracefully", () => files.stop());
  await check("replicas: SIGTERM ends one that starts", () => files.stopWhileStarting("visits"));
  await files.remove();
}

async function servers({ project, check, must }: Trial, files: Project): Promise<void> {
  let count = 0;
  /** The servers listen only on the guest's loopback interface. Each reply is the count after that write. */
  const write = async (): Promise<void> => {
    for (const port of [8081, 8082, 8083]) {
      const reply = await files.run(`curl --silent --show-error --header "Authorization: Bearer $(cat token)" \
        --json '{"calls":[["stock","increment","tea"]]}' 127.0.0.1:${port}/`);
      match(reply, new RegExp(`"result":${++count}\\b`));
    }
  };
  await must("three servers form a group", () => files.runManual(project, MANUAL.servers).then(write));
  await check("servers: a deploy with new addresses keeps every write", async () => {
    await files.changeImage("mosaik");
    await files.recreateWithNewAddresses("docker compose rm --stop --force");
    await write();
  });
  await check("servers: a backup is restored after all volumes are lost", async () => {
    await files.run(`install -d -o 1000 ~/saved
      docker compose exec -T shop-1 mosaik backup --all /backups/today; docker compose cp shop-1:/backups/today ~/saved`);
    await files.stop();
    await files.run(`chown -R 1000 ~/saved; docker compose down --volumes
      docker compose run --rm --volume ~/saved/today:/today shop-1 mosaik restore --all /today --yes shop; ${UP}`);
    await write();
  });
  await check("servers: all stop gracefully", () => files.stop());
  await check("servers: SIGTERM ends one that starts", () => files.stopWhileStarting("shop-1"));
}

/** One Compose file, in the guest's copy of `examples/`. */
class Project {
  readonly #guest: Guest;
  readonly #prelude: string;

  constructor(guest: Guest, folder: string, file: string) {
    this.#guest = guest;
    this.#prelude = `cd ~/examples/${folder}; export COMPOSE_FILE=${file}\n`;
  }

  async run(script: string): Promise<string> {
    try {
      return await this.#guest.run(this.#prelude + script);
    } catch (cause) {
      const { stdout } = await this.#guest.try(`${this.#prelude}docker ps --all; docker compose logs --tail 20`);
      throw new Error(`${cause}\n${stdout}`);
    }
  }

  until(script: string): Promise<string> {
    return this.#guest.until(this.#prelude + script);
  }

  runManual(project: string, page: string): Promise<string> {
    return this.run(`cd ~\n${commandsOf(project, page, UP).replace(/^npx .*/gm, "")}`);
  }

  async changeImage(name: string): Promise<void> {
    const image = `registry.example/${name}:1`;
    await this.run(
      `old=$(docker create ${image}); docker commit -c 'LABEL release=2' $old ${image}; docker rm --volumes $old`,
    );
  }

  /** Another container takes the first address that `removal` has freed. */
  async recreateWithNewAddresses(removal: string): Promise<void> {
    const addresses = () =>
      this.run(
        "docker inspect -f '{{.Name}} {{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' $(docker compose ps -q)",
      );
    const before = await addresses();
    await this.run(`${removal}; docker run --detach --name filler --network "\${PWD##*/}_default" node:22-slim sleep infinity
      ${UP}; docker rm --force filler`);
    notDeepEqual(new Set((await addresses()).match(/\S+$/gm)), new Set(before.match(/\S+$/gm)));
  }

  async stop(): Promise<void> {
    const codes = await this.exitCodeAfter("docker compose stop", "$(docker compose ps -aq)");
    deepEqual(new Set(codes.split("\n")), new Set(["0"]));
  }

  /** An import that never finishes keeps the program from installing its handler before the signal arrives. */
  async stopWhileStarting(service: string): Promise<void> {
    const endlessImport = 'console.log("importing"); await new Promise(() => setInterval(() => {}, 1000))';
    const options = `--import=data:text/javascript,${encodeURIComponent(endlessImport)}`;
    const container = await this.run(`docker compose run --detach --env 'NODE_OPTIONS=${options}' ${service}`);
    await this.until(`docker logs ${container} | grep importing`);
    const exitCode = await this.exitCodeAfter(`docker stop ${container}`, container);
    await this.run(`docker rm ${container}`);
    notEqual(exitCode, KILLED);
  }

  exitCodeAfter(script: string, containers: string): Promise<string> {
    return this.run(`{ ${script}; } >&2; docker inspect -f '{{.State.ExitCode}}' ${containers}`);
  }

  async remove(): Promise<void> {
    await this.run("docker compose down --volumes --timeout 0");
  }
}
