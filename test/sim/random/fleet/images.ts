import type { SeededRandom } from "../../../../src/env/index.ts";
import { type HttpHandler, handler } from "../../../../src/http/index.ts";
import type { Network } from "../../../../src/index.ts";
import { type Build, CURRENT, releaseWith } from "../../../compat/builds/builds.ts";
import { latestVersion } from "../../../compat/builds/releases.ts";

/** The code of a pod, including that of its readiness probe. */
export type Image = Build & { readonly handler: typeof handler };

const CURRENT_IMAGE: Image = { ...CURRENT, handler };
let released: Promise<Image> | undefined;

/** The image of the latest release. Call it outside a virtual world. @throws MissingRelease */
export function releasedImage(): Promise<Image> {
  released ??= releaseWith<Image>(latestVersion(), 'export { handler } from "./src/http/index.ts";');
  return released;
}

/** Picks the image of each process, so that pods are upgraded and rolled back whenever they restart. */
export class Images {
  readonly #release: Image | undefined;
  readonly #random: SeededRandom;

  constructor(random: SeededRandom, release: Image | undefined) {
    this.#random = random;
    this.#release = release;
  }

  draw(): Image {
    if (this.#release === undefined) return CURRENT_IMAGE;
    return this.#random.pick([this.#release, CURRENT_IMAGE]);
  }

  /** At least one of the pods that form the first group runs the release. */
  drawFirst(count: number): Image[] {
    const images = Array.from({ length: count }, () => this.draw());
    return this.#release === undefined || images.includes(this.#release) ? images : images.with(0, this.#release);
  }
}

/** Returns a function that requests the path, and returns the body of a failure, or undefined for a 200. */
export function probeOf(image: Image, network: Network, url: string): () => string | undefined {
  const handle = image.handler(network);
  return () => {
    const answer = { code: 0, text: "" };
    const response = {
      writeHead: (code: number) => Object.assign(answer, { code }),
      end: (text: string) => Object.assign(answer, { text }),
    };
    handle(...([{ method: "GET", url }, response] as unknown as Parameters<HttpHandler>));
    return answer.code === 200 ? undefined : answer.text.trim();
  };
}
