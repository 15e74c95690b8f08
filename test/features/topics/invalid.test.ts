import { deepEqual, equal } from "node:assert/strict";
import { it } from "node:test";
import { defineTopic, type Schema } from "../../../src/index.ts";
import { simulate } from "../../support/simulate.ts";
import { SEEDS } from "../streams/scenario-kit.ts";
import { collect, pairsOf } from "./kit.ts";

/** `undefined` becomes no bytes, which `decode` rejects, and `NaN` becomes `null`, which the schema rejects. */
const codec = {
  name: "json",
  encode: (value: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(value)),
  decode: (bytes: Uint8Array): unknown => JSON.parse(new TextDecoder().decode(bytes)),
};
const schema: Schema<unknown> = {
  "~standard": {
    version: 1,
    vendor: "test",
    validate: (value) => (value === null ? { issues: [{ message: "is null" }] } : { value }),
  },
};
const Json = defineTopic("json", { codec, schema });

for (const [bad, problem] of [
  [undefined, "cannot be decoded"],
  [Number.NaN, "does not match"],
] as const) {
  it(`skips and counts a value that ${problem}, on its own node and on a peer, and warns once`, () =>
    simulate(async (sim) => {
      const warnings: string[] = [];
      const quiet = (): void => {};
      const warn = (_fields: object, message: string): void => void warnings.push(message);
      const options = { logger: { debug: quiet, info: quiet, error: quiet, warn } };
      const [a, b] = [await sim.node("a", options), await sim.node("b", options)];
      const [atA, atB] = [a.network.topics.open(Json), b.network.topics.open(Json)];
      const got = [collect(await atA.subscribe("news")), collect(await atB.subscribe("news"))];
      const other = collect(await atB.subscribe("other"));
      await Promise.all([1, bad, bad, 2, 3].map((value) => atA.publish("news", value)));
      await atA.publish("other", 4);
      await sim.sleep(10);
      for (const messages of got) equal(pairsOf(messages).join(" "), "1,0 2,2 3,0");
      deepEqual(pairsOf(other), [[4, 0]]);
      await atA.publish("news", bad);
      await atB.publish("news", 5);
      await sim.sleep(10);
      deepEqual(pairsOf(got[0] ?? []).at(-1), [5, 1]);
      equal(warnings.filter((message) => message.includes(problem)).length, 2);
    }, SEEDS));
}
