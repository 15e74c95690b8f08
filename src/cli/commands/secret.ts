import { randomBytes } from "node:crypto";
import { EXIT } from "../../terminal/index.ts";
import { defineCommand } from "../cli-command.ts";

const SECRET_BYTES = 32;

export const secret = defineCommand({
  name: "secret",
  parameters: "",
  summary: "generates a secret for a network",
  details: `
All nodes of a network share one secret, and peers without it cannot connect. Write it to
a file that only your service can read, and set MOSAIK_SECRET_FILE to its path. To rotate
it, use MOSAIK_SECRETS_FILE, which has one secret on each line, the preferred one first.`,
  example: "(umask 077 && mosaik secret > secret)",
  usesNetwork: false,
  options: {},
  async run({ output }) {
    const text = randomBytes(SECRET_BYTES).toString("hex");
    output.print({ secret: text }, text);
    return EXIT.done;
  },
});
