import { generateKeyPairSync } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import { claimsOf, readKey, ticketValidators, withSettingNames } from "../../settings/index.ts";
import { CliFailure, EXIT, jsonText, oneLine, wrongUsage } from "../../terminal/index.ts";
import { type CliCall, defineCommand } from "../cli-command.ts";
import { durationMs } from "../settings.ts";
import { checkPeerId, type HeldTickets, ownTickets, tokenIn, verdictOn } from "./ticket-checks.ts";

const LIFE_MS = 3_600_000;

const OPTIONS = {
  key: { type: "string", value: "FILE", help: "issue: private key (default: MOSAIK_ISSUER_KEY_FILE)" },
  for: { type: "string", value: "1h", help: "issue: token lifetime" },
  algorithm: { type: "string", value: "NAME", help: "issue: such as PS512 (default: depends on the key)" },
  issuer: { type: "string", value: "NAME", help: "`iss`. check without --keys: the URL of an OpenID issuer" },
  subject: { type: "string", value: "NAME", help: "`sub`" },
  audience: { type: "string", value: "A,B", help: "`aud`" },
  claims: { type: "string", value: "JSON", help: "additional claims" },
  keys: { type: "string", value: "FILE", help: "check: public keys (default: MOSAIK_REQUIRE_KEYS_FILE)" },
  roots: { type: "string", value: "FILE", help: "check: CA certificates (default: MOSAIK_REQUIRE_ROOTS_FILE)" },
  peer: { type: "string", value: "ID", help: "check: the presenting peer (default: the one in the token)" },
} as const;

type Call = CliCall<typeof OPTIONS>;

const ACTIONS: Readonly<Record<string, { run(call: Call): Promise<number>; readonly options: readonly string[] }>> = {
  keys: { run: makeKeys, options: [] },
  issue: { run: issue, options: ["key", "for", "algorithm", "issuer", "subject", "audience", "claims"] },
  show: { run: show, options: [] },
  check: { run: check, options: ["issuer", "subject", "audience", "claims", "keys", "roots", "peer"] },
};

export const ticket = defineCommand({
  name: "ticket",
  parameters: "ACTION [WHAT]",
  choices: Object.keys(ACTIONS),
  summary: "generates keys, issues tokens, and shows or checks tickets",
  details: `
\`keys NAME\` writes an issuer's key pair to NAME.key and NAME.pub. \`issue
PEER\` prints a token for a peer id. \`show FILE\` decodes a token without verifying
it. \`check FILE\` reports whether a token is accepted, and if not, why.
Pass \`-\` as FILE to read stdin. Without FILE, both use the tickets configured
in this shell's environment.`,
  example: "mosaik ticket keys issuer",
  usesNetwork: false,
  options: OPTIONS,
  async run(call) {
    const [name = ""] = call.arguments;
    const action = Object.hasOwn(ACTIONS, name) ? ACTIONS[name] : undefined;
    if (action === undefined) throw wrongUsage("ACTION must be keys, issue, show or check");
    const isStray = (option: string): boolean =>
      Reflect.get(call.values, option) !== undefined && !action.options.includes(option);
    const stray = Object.keys(OPTIONS).find(isStray);
    if (stray !== undefined) throw wrongUsage(`\`mosaik ticket ${name}\` has no option \`--${stray}\``);
    return action.run(call);
  },
});

async function makeKeys({ arguments: [, name], output }: Call): Promise<number> {
  if (name === undefined) throw wrongUsage("NAME is missing: mosaik ticket keys NAME");
  const pair = generateKeyPairSync("ed25519", {
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
    publicKeyEncoding: { type: "spki", format: "pem" },
  });
  const [privateKeyFile, publicKeyFile] = [`${name}.key`, `${name}.pub`];
  writeNew(privateKeyFile, pair.privateKey, 0o600);
  try {
    writeNew(publicKeyFile, pair.publicKey, 0o644);
  } catch (error) {
    rmSync(privateKeyFile);
    throw error;
  }
  const text = `${privateKeyFile} signs tokens: keep it secret\n${publicKeyFile} verifies them: copy it to all nodes`;
  output.print({ privateKeyFile, publicKeyFile }, text);
  return EXIT.done;
}

/**
 * A key that is overwritten locks all nodes out.
 *
 * @throws `CliFailure`
 */
function writeNew(path: string, text: string, mode: number): void {
  try {
    writeFileSync(path, text, { flag: "wx", mode });
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "EEXIST") throw new CliFailure(EXIT.no, "exists", `${path} already exists: choose a different NAME`);
    throw new CliFailure(EXIT.no, "not-written", `${path} cannot be written (${code})`);
  }
}

async function issue({ arguments: [, id], values, settings, output }: Call): Promise<number> {
  const peer = checkPeerId("PEER", id);
  const file = settings.given("MOSAIK_ISSUER_KEY_FILE", "key");
  if (file === undefined)
    throw wrongUsage("no signing key specified: pass `--key FILE`, or set MOSAIK_ISSUER_KEY_FILE");
  const expiresInMs = durationMs("for", values.for) ?? LIFE_MS;
  const options = { ...claimsOf(settings, "MOSAIK_TICKET", true), key: readKey(file), peer, expiresInMs };
  const { issueJwt } = await import("../../tickets/index.ts");
  const { data, expires } = withSettingNames([{ name: "cannot issue the token" }], () =>
    issueJwt({ ...options, algorithm: values.algorithm }),
  );
  const token = Buffer.from(data).toString();
  output.print({ token, peer, endMs: expires?.getTime() }, token);
  return EXIT.done;
}

function ticketsOf({ arguments: [, file], values, settings }: Call): Promise<HeldTickets> {
  if (file !== undefined) return tokenIn(file, values.peer);
  if (values.peer !== undefined) throw wrongUsage("`--peer` requires a token FILE");
  return ownTickets(settings);
}

async function show(call: Call): Promise<number> {
  const { contents } = await ticketsOf(call);
  const texts = contents.map(({ kind, peer, endMs, header, claims }) => {
    const end = endMs === null ? "never" : `${timeOf(endMs)}${endMs <= Date.now() ? " (expired)" : ""}`;
    const fields = Object.entries({ ...header, ...claims }).map(([name, value]) => [name, jsonText(value)]);
    const rows = [["kind", kind], ...(kind === "token" ? [["peer", peer ?? "none"]] : []), ["ends", end], ...fields];
    return rows.map(([name = "", text = ""]) => oneLine(`${name.padEnd(6)} ${text}`)).join("\n");
  });
  call.output.print({ tickets: contents }, texts.join("\n\n"));
  return EXIT.done;
}

async function check(call: Call): Promise<number> {
  const validators = await ticketValidators(call.settings, "MOSAIK_REQUIRE", {});
  if (validators.length === 0)
    throw wrongUsage("no trusted issuer specified: pass `--keys FILE`, `--issuer URL` or `--roots FILE`");
  const { by, untilMs } = await verdictOn(await ticketsOf(call), validators, call.settings.timeoutMs);
  const until = untilMs === null ? "" : `, until ${timeOf(untilMs)}`;
  call.output.print({ isAccepted: true, by, untilMs }, oneLine(`accepted: ${by.join(" and ")}${until}`));
  return EXIT.done;
}

function timeOf(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 19).replace("T", " ")} UTC`;
}
