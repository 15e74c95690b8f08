import { wrongCall } from "../env/index.ts";
import {
  HOW_TO_REQUIRE,
  NodeSettings,
  tagsOf,
  ticketSources,
  ticketValidators,
  type Variables,
} from "../settings/index.ts";
import { defaultExpectOf } from "./default-expect.ts";
import type { CheckedOptions, NetworkOptions } from "./options.ts";

export interface FromEnv {
  readonly options: NetworkOptions;
  /** For the node's logger. */
  readonly warnings: readonly string[];
  readonly defaultExpectOf: (options: CheckedOptions) => CheckedOptions["defaultExpect"];
}

/**
 * Reads the environment for `Network.fromEnv`. The variables of an overridden option are not read.
 *
 * @throws `bad-option`
 */
export async function optionsFromEnv(overrides: NetworkOptions, variables?: Variables): Promise<FromEnv> {
  const settings = new NodeSettings(variables);
  settings.checkNames();
  const options = {
    ...overrides,
    secret: overrides.secret ?? settings.secret,
    listen: overrides.listen ?? settings.listen,
    advertise: overrides.advertise ?? settings.advertiseFor(overrides.listen ?? settings.listen),
    bootstrap: overrides.bootstrap ?? settings.bootstrap,
    relay: overrides.relay ?? settings.relay,
    dataDir: overrides.dataDir ?? settings.optionalDataDir,
    storage: overrides.storage ?? (overrides.dataDir === undefined ? settings.parseStorage() : undefined),
    workers: overrides.workers ?? settings.parseWorkers(),
    formation: overrides.formation ?? settings.parseFormation(),
    zone: overrides.zone ?? settings.zone,
    tags: overrides.tags ?? tagsOf(settings),
    tickets: overrides.tickets ?? (await ticketSources(settings)),
    require: overrides.require ?? (await ruleOf(settings)),
  };
  const hasTicketVariables = overrides.tickets === undefined && [options.tickets].flat().length > 0;
  if (hasTicketVariables && options.require === undefined && options.secret === undefined) {
    const danger = "this node would join with a ticket but admit peers that have none";
    throw wrongCall("require", `${danger}. Pass \`require\`, or ${HOW_TO_REQUIRE}`);
  }
  // Reading the variable now adds its warnings to the others.
  settings.given("MOSAIK_EXPECT");
  return {
    options,
    warnings: [...settings.warnings],
    defaultExpectOf: (checked) => defaultExpectOf(settings, checked),
  };
}

async function ruleOf(settings: NodeSettings): Promise<NetworkOptions["require"]> {
  const ticket = await ticketValidators(settings);
  return ticket.length === 0 ? undefined : { ticket };
}
