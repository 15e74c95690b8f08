import { MosaikError } from "../../env/index.ts";
import { CliFailure, EXIT, hasPipedInput, jsonText } from "../../terminal/index.ts";
import { tagged } from "../../typed-json/index.ts";
import { defineCommand } from "../cli-command.ts";
import { asPeer } from "../join-network.ts";
import { readArgument } from "../read-argument.ts";
import { parseValue, TYPED_OPTION } from "../typed-json.ts";

export const callService = defineCommand({
  name: "call",
  parameters: "SERVICE [JSON]",
  summary: "calls a service and prints its reply",
  details: `
JSON is the request. Pass \`-\` to read it from standard input, or omit the argument to
send no request. \`--timeout\` covers the wait for a server and for its reply. A call that
may have started is never repeated. If the servers require tags, set MOSAIK_TAGS.

Exit codes: 1 the service rejected the call, 2 the request is invalid, 3 no server took
the call, 4 the handler failed or did not reply in time, so the outcome is unknown.`,
  example: `mosaik call quote '{"symbol": "ACME"}'`,
  usesNetwork: true,
  options: { typed: TYPED_OPTION },
  async run(call) {
    const { values, settings, signals, output } = call;
    const [name = "", text] = call.arguments;
    if (text === undefined && hasPipedInput())
      output.note("mosaik: standard input is ignored: pass `-` to read the request from it");
    const json = text === undefined ? undefined : await readArgument("the request", text, signals.asked);
    const request = json === undefined ? undefined : parseValue("the request", json, values.typed);
    const shown = (value: unknown): unknown => (values.typed ? tagged(value) : value);
    return asPeer(call, {}, async (network) => {
      const { defineService } = await import("../../index.ts");
      const client = network.services.connect(defineService<unknown, unknown>(name));
      try {
        const reply = shown(await client.call(request, { timeoutMs: settings.timeoutMs, signal: signals.asked }));
        if (reply !== undefined || output.isJson) output.print({ reply }, jsonText(reply));
        return EXIT.done;
      } catch (error) {
        throw failureOfCall(error, name, shown);
      }
    });
  },
});

/** The library's messages suggest options that the CLI does not have. */
function failureOfCall(error: unknown, name: string, shown: (value: unknown) => unknown): unknown {
  if (MosaikError.is(error, "call-rejected")) {
    const { reason, data } = error.details;
    const fields = data === undefined ? { reason } : { reason, data: shown(data) };
    const message = `\`${name}\` rejected the call: ${reason}${data === undefined ? "" : ` ${jsonText(shown(data))}`}`;
    return new CliFailure(EXIT.no, error.code, message, { ...fields, outcome: error.outcome });
  }
  if (MosaikError.is(error, "schema-rejected")) {
    const { issues } = error.details;
    const texts = issues.map(({ path = [], message }) => `${["request", ...path].join(".")}: ${message}`);
    const message = `the request does not match the schema of \`${name}\`: ${texts.join("; ")}`;
    return new CliFailure(EXIT.usage, error.code, message, { issues, outcome: error.outcome });
  }
  if (!MosaikError.is(error, "no-server")) return error;
  const { reason } = error.details;
  const messages = {
    none: `no reachable node serves \`${name}\`: check the name, which \`mosaik status\` lists, or raise \`--timeout\``,
    busy: `all servers of \`${name}\` are busy: try again, or raise \`--timeout\``,
    "not-allowed": `the servers of \`${name}\` do not allow this caller: it needs the tickets or tags (MOSAIK_TAGS) that their \`require\` asks for`,
  };
  return new CliFailure(EXIT.unreachable, error.code, messages[reason], { reason, outcome: error.outcome });
}
