// Runs inside the source of 0.11.0, started by `../record.ts`, and writes the recordings into the folder that it gets as its argument.
import { saverInto } from "../recordings.ts";
import { recordMessages } from "../samples.ts";
import { CONSTANTS, SAMPLES } from "./messages.ts";

const save = saverInto(process.argv[2] as string);

save("messages", recordMessages(SAMPLES, CONSTANTS));
