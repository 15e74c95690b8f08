// Docker in a guest, with the images of the shipped Dockerfiles.
import { cpSync } from "node:fs";
import { join } from "node:path";
import type { Guest } from "./guest.ts";
import { baseImage, condaPrograms, systemImage } from "./images.ts";

/** Adds the base image and Compose to a part's kit. */
export async function addDocker(folder: string): Promise<void> {
  const [base, conda] = await Promise.all([baseImage(), condaPrograms("docker-compose"), systemImage()]);
  cpSync(join(base, "base.tar"), join(folder, "kit", "base.tar"));
  cpSync(join(conda, "bin", "docker-compose"), join(folder, "kit", "bin", "docker-compose"), { dereference: true });
}

/** Starts Docker, and builds `registry.example/visits:1`, `orders:1` and `mosaik:1` in `~/build`. */
export async function buildImages(guest: Guest): Promise<void> {
  await guest.run(`mkdir -p /usr/local/lib/docker/cli-plugins ~/build
    ln -s /kit/bin/docker-compose /usr/local/lib/docker/cli-plugins/
    systemctl start docker
    docker import -c 'ENTRYPOINT ["docker-entrypoint.sh"]' -c 'CMD ["node"]' -c 'ENV PATH=/usr/local/bin:/usr/bin:/bin' /kit/base.tar node:22-slim`);
  await guest.run(`cd ~/build; cp -r /kit/project/{node_modules,main.mjs,examples/Dockerfile} .
    docker build -t registry.example/visits:1 -t registry.example/orders:1 .
    docker build -t registry.example/mosaik:1 -f /kit/project/examples/serve/Dockerfile .`);
}
