// A list of option names must have every field of its type, on a member and in the client.
import { checkOptions } from "../../../src/client/checks.ts";
import { checkFields, fieldsOf } from "../../../src/env/index.ts";

type Retries = { readonly attempts?: number; readonly backoffMaxMs?: number };
declare const options: Retries;
declare const either: { readonly ttlMs: number } | { readonly expiresAt: number } | undefined;
declare const untyped: unknown;
declare const widened: string[];

checkFields(options, "options", ["attempts", "backoffMaxMs"]);
checkFields(untyped, "options", widened);
checkOptions(options, { attempts: true, backoffMaxMs: true });
fieldsOf<Retries>()(["attempts", "backoffMaxMs"]);

// @ts-expect-error: `backoffMaxMs` is missing
checkFields(options, "options", ["attempts"]);
// @ts-expect-error: the compiler cannot see these names
checkFields(options, "options", widened);
// @ts-expect-error: the field of the union's other member is missing
checkFields(either, "options", ["ttlMs"]);
// @ts-expect-error: `backoffMaxMs` is missing
checkOptions(options, { attempts: true });
// @ts-expect-error: `backoffMaxMs` is missing
fieldsOf<Retries>()(["attempts"]);
