import { readFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { buildImage, type ImageOptions } from "../../tdx/index.ts";
import { CliFailure, EXIT, utf8Text, wrongUsage } from "../../terminal/index.ts";
import type { TdxCall } from "./tdx.ts";

const PATHS = ["app", "kernel", "modules", "firmware", "busybox", "out", "node"];

export async function buildFromFile({ arguments: [, file], output }: TdxCall): Promise<number> {
  if (file === undefined) throw wrongUsage("FILE is missing: mosaik tdx build FILE");
  const image = readImageOptions(file);
  const { accept } = await buildImage(image);
  const values = Object.entries(accept).flatMap(([name, one]) =>
    [one].flat().map((value) => `${name.padEnd(6)} ${value}`),
  );
  output.print({ out: image.out, accept }, [`built ${image.out}`, ...values].join("\n"));
  return EXIT.done;
}

/**
 * Paths are relative to the file, so the image does not depend on the working directory. `buildImage` validates the
 * rest.
 */
function readImageOptions(file: string): ImageOptions {
  let options: unknown;
  try {
    options = JSON.parse(utf8Text("FILE", readFileSync(file)));
  } catch (error) {
    if (error instanceof CliFailure) throw error;
    // A syntax error quotes the file, which may be the wrong one and hold a secret.
    if (!(error instanceof SyntaxError)) throw wrongUsage(`cannot read FILE: ${(error as Error).message}`);
    const place = /at position \d+/.exec(error.message)?.[0];
    throw wrongUsage(`FILE is not valid JSON${place === undefined ? "" : ` ${place}`}`);
  }
  if (!isRecord(options)) throw wrongUsage("FILE must hold a JSON object with the options of `buildImage`");
  const resolvePaths = (record: Record<string, unknown>, names: readonly string[]): void => {
    for (const name of names) {
      const path = record[name];
      if (typeof path === "string" && path !== "") record[name] = resolve(dirname(file), path);
    }
  };
  resolvePaths(options, PATHS);
  const { files } = options;
  if (isRecord(files)) resolvePaths(files, Object.keys(files));
  return options as unknown as ImageOptions;
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
